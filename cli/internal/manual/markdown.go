package manual

import (
	"fmt"
	"strings"
)

// A Topic is the help of a program or a command.
type Topic struct {
	Name    string // as it is typed, such as "lacre meter show" or "lacre-ledger"
	Section int    // 1 for commands and 8 for services
	Summary string
	Help    string
}

// Markdown returns the topics as pages, by file name. A program and each of its nouns get a page, such as
// "lacre-meter.1.md". The commands below a noun are sections of that page, and must follow the noun in topics.
func Markdown(topics []Topic) map[string]string {
	const pageWords = 2 // the program and a noun
	pages := make(map[string]string)
	for _, topic := range topics {
		words := strings.Fields(topic.Name)
		heading := "#"
		if len(words) > pageWords {
			heading = "##"
			words = words[:pageWords]
		}
		// The section distinguishes the command "lacre ledger" from the service lacre-ledger.
		file := fmt.Sprintf("%s.%d.md", strings.Join(words, "-"), topic.Section)
		pages[file] += fmt.Sprintf("%s %s\n\n```text\n%s\n```\n\n", heading, topic.Name, strings.TrimSpace(topic.Help))
	}
	return pages
}
