package office

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"context"
	"encoding/csv"
	"encoding/xml"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/register"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

const (
	day = 24 * time.Hour
	// soon is the time within which the register points out that verifications end.
	soon = 90 * day
)

var standings = []state.MeterStanding{state.MeterInService, state.MeterSuspended, state.MeterUnverified,
	state.MeterBarred, state.MeterDecommissioned, register.Unapproved}

func (r *request) filter() register.Filter {
	query := r.URL.Query()
	days, _ := strconv.ParseUint(query.Get("expiring"), 10, 12) // anything else selects all meters.
	return register.Filter{Search: strings.TrimSpace(query.Get("search")), Standing: query.Get("standing"),
		Module: query.Get("module"), Expiring: time.Duration(days) * day}
}

func (o *Office) showRegister(r *request) error {
	f := r.filter()
	number := r.pageNumber()
	now := time.Now()
	var list *register.Register
	var matching, expiring int
	var renewed map[string]string
	err := r.desk.Network.Replica(r.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		if _, expiring, err = o.register.Page(ctx, client, register.Filter{Expiring: soon}, now, 0, 0); err != nil {
			return err
		}
		if list, matching, err = o.register.Page(ctx, client, f, now, (number-1)*pageSize, pageSize); err != nil {
			return err
		}
		var ids []string
		for _, m := range list.Meters {
			ids = append(ids, m.Meter)
		}
		renewed, err = renewals(ctx, client, now, ids...)
		return err
	})
	if err != nil {
		return err
	}
	for i, m := range list.Meters {
		list.Meters[i].Certificate, _ = record.SplitCertificate(m.Certificate)
	}
	return r.render("register", r.say("nav.register"), map[string]any{"List": list, "Matching": matching,
		"Expiring": expiring, "Filter": f, "Days": int(f.Expiring / day), "Periods": []int{30, 90, 180, 365},
		"Standings": standings, "Pager": newPager(number, matching), "Renewed": renewed})
}

// renewals returns the end of the newest verification of each meter that has one that has not begun yet.
func renewals(ctx context.Context, client ledgerv1.LedgerServiceClient, now time.Time,
	ids ...string) (map[string]string, error) {
	later, err := register.Find(ctx, client, now.AddDate(100, 0, 0), ids, nil)
	ends := make(map[string]string)
	for id, m := range later {
		if v := m.GetVerification(); v.GetValidFromUnixNano() > now.UnixNano() {
			ends[id] = notation.Second(v.GetValidUntilUnixNano())
		}
	}
	return ends, err
}

// moduleName returns the name and version of an approved module followed by its digest, which is given in
// hexadecimal. For any other text, it returns that text.
func moduleName(ledger state.View, text string) string {
	id, err := digest.Parse(text)
	if err != nil {
		return text
	}
	terms, err := typeapproval.Approved(ledger, id)
	if err != nil || terms == nil {
		return text
	}
	return terms.ModuleName + " " + terms.ModuleVersion + ", " + text
}

// export sends the meters that the filter selects, in the form that the spreadsheet form reads.
func (o *Office) export(r *request) error {
	name := r.PathValue("name")
	if name != "register.csv" && name != "register.xlsx" {
		return errGone
	}
	var list *register.Register
	err := r.desk.Network.Replica(r.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		list, _, err = o.register.Page(ctx, client, r.filter(), time.Now(), 0, math.MaxInt)
		return err
	})
	if err != nil {
		return err
	}
	if name == "register.csv" {
		return r.download(name, []byte("\ufeff"+list.CSV())) // without the mark, Excel does not assume UTF-8
	}
	rows, err := csv.NewReader(strings.NewReader(list.CSV())).ReadAll()
	if err != nil {
		return err
	}
	file, err := workbook(rows)
	if err != nil {
		return err
	}
	return r.download(name, file)
}

// columnLetters returns a spreadsheet's name for the column with index i.
func columnLetters(i int) string {
	if i >= 26 {
		return columnLetters(i/26-1) + columnLetters(i%26)
	}
	return string(rune('A' + i))
}

// workbook returns an .xlsx file in which every cell is formatted as text. A spreadsheet program therefore evaluates
// no formula, and keeps leading zeros and dates as they are written.
func workbook(rows [][]string) ([]byte, error) {
	const (
		schemas   = "http://schemas.openxmlformats.org/"
		main      = `xmlns="` + schemas + `spreadsheetml/2006/main"`
		relations = `<Relationships xmlns="` + schemas + `package/2006/relationships">`
		related   = schemas + "officeDocument/2006/relationships"
		types     = "application/vnd.openxmlformats-"
	)
	var sheet bytes.Buffer
	fmt.Fprintf(&sheet, `<worksheet %s><cols><col min="1" max="64" width="22" customWidth="1" style="1"/></cols>`+
		`<sheetData>`, main)
	for i, row := range rows {
		line := strconv.Itoa(i + 1)
		sheet.WriteString(`<row r="` + line + `">`)
		for c, text := range row {
			for _, part := range [...]string{`<c r="`, columnLetters(c), line, `" s="1" t="inlineStr"><is><t>`} {
				sheet.WriteString(part)
			}
			if err := xml.EscapeText(&sheet, []byte(strings.ReplaceAll(text, "_x", "_x005F_x"))); err != nil {
				return nil, err
			}
			sheet.WriteString(`</t></is></c>`)
		}
		sheet.WriteString(`</row>`)
	}
	var file bytes.Buffer
	archive := zip.NewWriter(&file)
	archive.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		return flate.NewWriter(w, flate.BestSpeed)
	})
	for _, part := range [][2]string{
		{"[Content_Types].xml", `<Types xmlns="` + schemas + `package/2006/content-types">` +
			`<Default Extension="rels" ContentType="` + types + `package.relationships+xml"/>` +
			`<Override PartName="/xl/workbook.xml" ContentType="` + types + `officedocument.spreadsheetml.sheet.main+xml"/>` +
			`<Override PartName="/xl/sheet.xml" ContentType="` + types + `officedocument.spreadsheetml.worksheet+xml"/>` +
			`<Override PartName="/xl/styles.xml" ContentType="` + types + `officedocument.spreadsheetml.styles+xml"/>` +
			`</Types>`},
		{"_rels/.rels", relations + `<Relationship Id="book" Type="` + related + `/officeDocument" ` +
			`Target="xl/workbook.xml"/></Relationships>`},
		{"xl/workbook.xml", `<workbook ` + main + ` xmlns:r="` + related + `"><sheets>` +
			`<sheet name="meters" sheetId="1" r:id="sheet"/></sheets></workbook>`},
		{"xl/_rels/workbook.xml.rels", relations + `<Relationship Id="sheet" Type="` + related + `/worksheet" ` +
			`Target="sheet.xml"/><Relationship Id="styles" Type="` + related + `/styles" Target="styles.xml"/>` +
			`</Relationships>`},
		{"xl/styles.xml", `<styleSheet ` + main + `><fonts><font/></fonts><fills><fill><patternFill/></fill></fills>` +
			`<borders><border/></borders><cellStyleXfs><xf/></cellStyleXfs>` +
			`<cellXfs><xf/><xf numFmtId="49" applyNumberFormat="1"/></cellXfs></styleSheet>`},
		{"xl/sheet.xml", sheet.String() + `</sheetData></worksheet>`},
	} {
		w, err := archive.Create(part[0])
		if err != nil {
			return nil, err
		}
		if _, err := io.WriteString(w, xml.Header+part[1]); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return file.Bytes(), err
}

// meterTasks are the forms that a meter's page links to.
var meterTasks = []string{"verified", "parameters", "compare", "suspend", "resume", "seal-broken", "resealed", "doubt",
	correctParameters, "affected"}

// showMeter shows a meter's verified history, like "lacre meter history".
func (*Office) showMeter(r *request) error {
	l, err := r.desk.MeterLife(r.Context(), r.PathValue("id"))
	if err != nil {
		return err
	}
	now := time.Now().UnixNano()
	shown, err := history.OfMeter(l.Snapshot, l.ID, l.Stated(), now,
		l.Chronicle.On(record.SubjectNetwork, l.Snapshot.Head().Height)...)
	if err != nil {
		return err
	}
	parameters, err := state.ParametersAt(l.Meter, now)
	if err != nil {
		return err
	}
	responsible, err := drafting.Responsible(l.Snapshot, record.SubjectMeter(l.ID))
	if err != nil {
		return err
	}
	var kinds []string // a term for each statement
	for _, st := range l.Stated() {
		m, err := statement.Decode(st.Envelope)
		if err != nil {
			return err
		}
		kind := string(m.ProtoReflect().Descriptor().Name())
		if status, ok := m.(*recordv1.MeterStatus); ok {
			kind = statement.Word(status.GetAction())
		}
		kinds = append(kinds, kind)
	}
	var listed map[string]*ledgerv1.ListedMeter
	var renewed map[string]string
	err = r.desk.Network.Replica(r.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		if listed, err = register.Find(ctx, client, time.Unix(0, now), []string{l.ID}, nil); err == nil {
			renewed, err = renewals(ctx, client, time.Unix(0, now), l.ID)
		}
		return err
	})
	if err != nil {
		return err
	}
	return r.render("meter", r.say("meter.title", l.ID), map[string]any{"Meter": shown, "Now": parameters,
		"Kinds": kinds, "Doubted": listed[l.ID].GetDoubted(), "Tasks": meterTasks, "Renewed": renewed[l.ID],
		"Module": moduleName(l.Snapshot, parameters.Algorithm.String()), "KeyNames": r.office.KeyNames,
		"Responsible": responsible})
}

func (*Office) showApprovals(r *request) error {
	var list []typeapproval.Listed
	err := r.desk.Network.Approver(r.Context(), func(ctx context.Context, c approvalv1.ApprovalServiceClient) (err error) {
		list, err = typeapproval.List(ctx, c, time.Now())
		return err
	})
	if err != nil {
		return err
	}
	return r.render("approvals", r.say("nav.approvals"), list)
}
