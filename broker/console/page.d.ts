// The types that the scripts in assets share. Browsers never load this file.

// A test keeps the word HTML out of the scripts, so that none can parse markup. They name elements through these.
type TagName = keyof HTMLElementTagNameMap;
type Tag<Name extends TagName> = HTMLElementTagNameMap[Name];
type PageElement = HTMLElement;

type Child = Node | string;
type Attributes = Record<string, string | number | boolean>;
type Query = Record<string, string | number | boolean>;

/** A formatter shows a missing value as a dash. */
type Formatter<Value, Shown = string> = (value: Value | '' | null | undefined) => Shown | string;

/** What a request or a form throws. */
interface Failure extends Error {
  /** The HTTP status, if a response has arrived. */
  status?: number;
  /** The request may have had its effect. */
  unknownOutcome?: boolean;
}

/** It gets the values of a form's controls by name, and the button that has sent them. */
type Submit = (values: Record<string, string>, confirm: Tag<'button'>) => unknown;

type Tile = [label: string, value: Child, note?: string];

/** A part of a view. Each refresh of the page calls the methods that it has. */
interface Part {
  node: Element;
  show?: (summary: Summary) => void;
  load?: () => unknown;
  /** It loads a user's data if that is due, or if it is forced. */
  poll?: (force?: boolean) => Promise<void>;
}

/** A view has a title, or the parent under which it shows the thing that the URL names. */
interface View {
  title?: string;
  parent?: string;
  /** Whether it has the tabs of a topic, and which of them is current if that is not the view's own name. */
  tabs?: boolean;
  tab?: string;
  parts: (name: string) => Part[];
}

type Cell<Row, Field extends keyof Row> = (value: Row[Field], row: Row) => Child;

/** A column of the style "fixed" cannot be sorted. */
type Column<Row> = {
  [Field in keyof Row & string]: [field: Field, heading: string, format: Cell<Row, Field>, style?: string];
}[keyof Row & string];

interface TableOptions<Row> {
  /** It names the table's state in the URL, and must differ between the tables of a page. */
  id?: string;
  /** A key that starts with "-" is descending. Without one, the route has one order and pages by cursor. */
  sort?: `${'' | '-'}${keyof Row & string}`;
  filter?: Query;
  /** The text of a table without rows. */
  empty?: string;
  /** It replaces the text of a 404. */
  absent?: string;
  /** It is called after a 403. */
  denied?: () => void;
  /** A filter and its values. */
  choice?: [field: keyof Row & string, ...values: string[]];
  /** The route has only one page. */
  whole?: boolean;
  size?: number;
  actions?: Element[];
}

/** How far a list of records has come, and what it has met. */
interface Search {
  next: Cursor | null;
  newer?: Cursor | null;
  scanned: number;
  warnings: string[];
  busy?: boolean;
  error?: string | null;
  status?: number | null;
  failed?: number;
  hidAborted?: boolean;
  exhausted?: boolean;
  skipped?: boolean;
  trimmed?: boolean;
}
