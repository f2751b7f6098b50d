package sqs

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"slices"

	"github.com/weirmq/weir/internal/httpwire"
)

// elementsMax bounds the elements of a request, each of which takes memory once it is parsed. A full batch has 3,600.
const elementsMax = 4096

// element is an XML element, which has either text or children. A nil one is absent.
type element struct {
	name     string
	text     []byte
	children []*element
}

func leaf(name, text string) *element { return &element{name: name, text: []byte(text)} }

// optional is leaf for an element that is left out when it is empty.
func optional(name, text string) *element {
	if text == "" {
		return nil
	}
	return leaf(name, text)
}

func branch(name string, children ...*element) *element {
	return &element{name: name, children: children}
}

func (e *element) add(children ...*element) { e.children = append(e.children, children...) }

// child returns the child of that name, or nil.
func (e *element) child(name string) *element {
	for _, c := range e.children {
		if c.name == name {
			return c
		}
	}
	return nil
}

// content returns the text of a child exactly, or nil.
func (e *element) content(name string) []byte {
	if c := e.child(name); c != nil {
		return c.text
	}
	return nil
}

// value returns the text of a child without surrounding white space, or "".
func (e *element) value(name string) string { return string(bytes.TrimSpace(e.content(name))) }

// expect refuses an element of another name, and one with a child that is repeated or not among those.
func (e *element) expect(name string, children ...string) error {
	if e.name != name {
		return codeMalformed.errorf("expected the element %s, not %.100q", name, e.name)
	}
	for _, c := range e.children {
		if !slices.Contains(children, c.name) || e.child(c.name) != c {
			return codeUnsupported.errorf("the element %.100q within %s is repeated or not supported", c.name, name)
		}
	}
	return nil
}

// parseXML returns the root of a document. It ignores namespaces and attributes.
func parseXML(document []byte) (*element, error) {
	decoder := xml.NewDecoder(bytes.NewReader(document))
	open := []*element{{}}
	for elements := 0; elements <= elementsMax; {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) && len(open[0].children) == 1 {
			return open[0].children[0], nil
		}
		if errors.Is(err, io.EOF) {
			return nil, codeMalformed.errorf("the request must have one XML element at its root")
		}
		if err != nil {
			return nil, codeMalformed.errorf("the request is not well-formed XML: %.200s", err)
		}
		inner := open[len(open)-1]
		switch token := token.(type) {
		case xml.StartElement:
			elements++
			e := &element{name: token.Name.Local}
			inner.add(e)
			open = append(open, e)
		case xml.EndElement:
			open = open[:len(open)-1]
		case xml.CharData:
			inner.text = append(inner.text, token...)
		}
	}
	return nil, codeMalformed.errorf("the request has more than %d elements", elementsMax)
}

func (e *element) writeTo(b *bytes.Buffer, attributes string) {
	if e == nil {
		return
	}
	if e.text == nil && len(e.children) == 0 && attributes == "" {
		b.WriteString("<" + e.name + "/>")
		return
	}
	b.WriteString("<" + e.name + attributes + ">")
	_ = xml.EscapeText(b, e.text) // a Buffer cannot fail
	for _, c := range e.children {
		c.writeTo(b, "")
	}
	b.WriteString("</" + e.name + ">")
}

func (e *element) document(namespace string) []byte {
	b := bytes.NewBufferString(xml.Header)
	e.writeTo(b, ` xmlns="`+namespace+`"`)
	return b.Bytes()
}

func xmlResponse(status int, root *element, namespace string) *httpwire.Response {
	header := []httpwire.Field{{Name: "Content-Type", Value: "text/xml;charset=utf-8"}}
	return &httpwire.Response{Status: status, Header: header, Body: root.document(namespace)}
}
