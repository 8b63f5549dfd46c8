package metering

import (
	"io"
	"time"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
)

// An Importer runs the flags, the reader and the planner of "lacre meter send" for one interval meter, without a
// network or a disk. Tests of generated files use it.
type Importer struct {
	signed  *journal
	numbers intervalfile.MeterNumbers
	answers intervalfile.ColumnAnswers
}

// NewImporter returns the Importer of a meter that has signed nothing.
func NewImporter(parameters []int64) *Importer { return &Importer{signed: newJournal(parameters)} }

// Import returns the raw vectors that the command would sign for a file with the flags in args, and remembers them as
// signed. It writes the command's remarks to messages.
func (im *Importer) Import(args []string, file []byte, now time.Time, messages io.Writer) ([][][]int16, error) {
	return im.ImportFiles(args, []File{{"table.csv", file}}, now, messages)
}

// A File is one --recording.
type File struct {
	Name    string
	Content []byte
}

// ImportFiles is like Import for several files in one command.
func (im *Importer) ImportFiles(args []string, files []File, now time.Time, messages io.Writer) ([][][]int16, error) {
	app := &base.App{Err: messages}
	recording := base.RecordingFlags{MeterNumbers: im.numbers, Remembered: im.answers}
	flags := pflag.NewFlagSet("send", pflag.ContinueOnError)
	flags.SetOutput(messages)
	declareRecordingFlags(app, &recording, flags)
	im.signed.confirmed.declareFlags(flags)
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	recording.ForIntervals(im.signed.parameters)
	for _, file := range files {
		recording.Files = append(recording.Files, file.Name)
	}

	var tables []*intervalfile.Table
	for _, file := range files {
		table, err := recording.ParseCounts(app, file.Name, file.Content)
		if err != nil {
			return nil, err
		}
		tables = append(tables, table)
	}
	tables, err := recording.JoinCounts(app, tables)
	if err != nil {
		return nil, err
	}

	var vectors [][][]int16
	for _, table := range tables {
		samples, err := im.signed.plan(app, table.Name, table, now)
		if err != nil {
			return nil, err
		}
		for _, sample := range samples {
			vectors = append(vectors, sample.Channels())
		}
	}
	im.numbers = recording.MeterNumbers
	im.answers = im.answers.With(recording.Answered)
	return vectors, nil
}
