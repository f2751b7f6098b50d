// The types of the scripts in assets, which encode.go joins into one module. Browsers never load this file.
// Chart and its parts are those of chart.go after loadChart has filled them in. Times are nanoseconds.

type Style = keyof typeof styles;

interface Period { from: number; to: number }

interface Item extends Period {
  style: Style;
  label?: string;
  text: string;
  records?: string[];
}

interface Level {
  style: Style;
  unit: string;
  points: {at: number; value: number}[];
}

interface Lane {
  group: string;
  name: string;
  about?: string;
  isMinor?: boolean;
  summary?: string;
  /** Says that addSummaries has made this lane of the items of others. */
  isSummary?: boolean;
  items: Item[];
  level?: Level;
}

interface Step {
  at: number;
  lane?: string;
  group?: string;
  text: string;
  style?: Style;
  isFailure?: boolean;
}

interface Chart {
  clock: string;
  whole: Period;
  focus?: Period;
  record?: string;
  lanes: Lane[];
  steps: Step[];
  /** The labels of the leaders' items, in order. */
  leaders: (string | undefined)[];
}

type Attributes = Record<string, string | number>;

/** How a style is drawn. least is its smallest width in pixels, and a search for one of words finds all its items. */
interface Appearance { top: number; bottom: number; least?: number; legend: string; words?: string }

/** An item with its lane. */
interface Entry { lane: Lane; item: Item }

/** The item that the reader has chosen, and the time within it at which they did. */
interface Choice extends Entry { time: number }

/** The place of a lane in a plot, in pixels. */
interface Row { lane: Lane; beginsGroup: boolean; top: number; height: number }
