package output

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/dsvault/dsv/internal/base/lazy"
)

const (
	columnGap    = 2
	wrappedWidth = 16 // no column is wrapped to less than this
)

// Table returns the rows that write produces with [Row], in columns that fit a width. With width 0 each row is one line.
func Table(width int, write func(w io.Writer)) []byte {
	var b bytes.Buffer
	w := tabwriter.NewWriter(&b, 0, 0, columnGap, ' ', 0)
	var rows strings.Builder
	write(&rows)
	_, _ = io.WriteString(w, fit(rows.String(), width))
	_ = w.Flush() // a bytes.Buffer takes everything
	return padding.ReplaceAll(b.Bytes(), nil)
}

// padding is the blanks that columns leave at line ends.
var padding = regexp.MustCompile(`(?m) +$`)

// Row writes one line of a table.
func Row(w io.Writer, cells ...string) {
	for i, c := range cells {
		cells[i] = strings.ReplaceAll(Sanitize(c), "\n", " ")
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
}

// fit lays out the lines that Row has written for a width; 0 leaves them as they are. No column is dropped, and
// no word is broken, so that a name or a token can be copied.
func fit(text string, width int) string {
	if width == 0 {
		return text
	}
	var out strings.Builder
	var rows table
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if strings.Contains(line, "\t") {
			rows = append(rows, strings.Split(line, "\t"))
			continue
		}
		rows.fit(&out, width)
		rows = nil
		fmt.Fprintln(&out, WrapLine(line, width))
	}
	rows.fit(&out, width)
	return out.String()
}

// table is rows of cells.
type table [][]string

// fit wraps the widest columns.
// The columns that do not fit even then follow in a second table, which repeats the first column.
func (t table) fit(out *strings.Builder, width int) {
	full, minimum := t.widths()
	n := len(full)
	for n > 2 && lineWidth(minimum[:n]) > width {
		n--
	}
	widths := shrink(full[:n], minimum, width)
	var rest table
	for _, cells := range t {
		if len(cells) > n && isRemark(cells) {
			rest = append(rest, moveRemark(cells, n))
			continue
		}
		writeWrapped(out, cells[:min(n, len(cells))], widths)
		if len(cells) > n {
			rest = append(rest, slices.Concat(cells[:1], cells[n:]))
		}
	}
	if n < len(full) {
		out.WriteString("\n")
		rest.fit(out, width)
	}
}

// isRemark reports whether a row only adds to the one above, like the time and author of a version's import.
func isRemark(cells []string) bool { return cells[0] == "" && cells[1] == "" }

// moveRemark returns a whole remark as a row of the second table, which follows the first n columns.
// A time that stayed in the first table without its words would seem to belong to the heading of its column.
func moveRemark(cells []string, n int) []string {
	moved := slices.Concat(cells[:1], cells[n:])
	last := len(moved) - 1
	moved[last] = strings.Join(strings.Fields(moved[last]+" "+strings.Join(cells[:n], " ")), " ")
	return moved
}

// widths returns the width of each column, unwrapped and fully wrapped.
func (t table) widths() (full, minimum []int) {
	for _, cells := range t {
		for i, cell := range cells {
			if i == len(full) {
				full, minimum = append(full, 0), append(minimum, 0)
			}
			full[i] = max(full[i], utf8.RuneCountInString(cell))
			for _, line := range wrap(cell, wrappedWidth) {
				minimum[i] = max(minimum[i], utf8.RuneCountInString(line))
			}
		}
	}
	return full, minimum
}

func lineWidth(columns []int) int {
	sum := -columnGap
	for _, c := range columns {
		sum += c + columnGap
	}
	return sum
}

// shrink narrows the widest columns until all fit, or until each is at its minimum.
func shrink(widths, minimum []int, width int) []int {
	for lineWidth(widths) > width {
		widest := -1
		for i, w := range widths {
			if w > minimum[i] && (widest < 0 || w > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

func writeWrapped(out *strings.Builder, cells []string, widths []int) {
	var lines table
	for column, cell := range cells {
		for i, piece := range wrap(cell, widths[column]) {
			if i == len(lines) {
				lines = append(lines, make([]string, len(cells)))
			}
			lines[i][column] = piece
		}
	}
	for _, line := range lines {
		fmt.Fprintln(out, strings.Join(line, "\t"))
	}
}

// word is text up to a place where a line may end: after blanks or a comma.
var word = regexp.MustCompile(` *[^ ,]*,? *`)

// wrap breaks text into lines of a width. A longer word gets a line of its own.
func wrap(text string, width int) (lines []string) {
	line := ""
	for _, next := range word.FindAllString(text, -1) {
		if line != "" && utf8.RuneCountInString(strings.TrimRight(line+next, " ")) > width {
			lines = append(lines, strings.TrimRight(line, " "))
			line = ""
		}
		line += next
	}
	if line = strings.TrimRight(line, " "); line != "" {
		lines = append(lines, line)
	}
	return lines
}

// lineHead is the indentation of a line, with the term of an indented list like "  name   meaning".
var lineHead = lazy.Regexp(`^(?: +\S.{0,30}?  +| *)`)

// WrapLine breaks one line of prose, and indents the rest like its text.
func WrapLine(line string, width int) string {
	head := lineHead().FindString(line)
	indent := utf8.RuneCountInString(head)
	return head + strings.Join(wrap(line[len(head):], width-indent), "\n"+strings.Repeat(" ", indent))
}
