package charging

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Values that describe a driver without identifying one: tables 11 to 17 of the format.
var (
	levels = strings.Fields("NONE HEARSAY TRUSTED VERIFIED CERTIFIED SECURE MISMATCH INVALID OUTDATED UNKNOWN")
	flags  = strings.Fields("RFID_NONE RFID_PLAIN RFID_RELATED RFID_PSK OCPP_NONE OCPP_RS OCPP_AUTH OCPP_RS_TLS " +
		"OCPP_AUTH_TLS OCPP_CACHE OCPP_WHITELIST OCPP_CERTIFIED ISO15118_NONE ISO15118_PNC PLMN_NONE " +
		"PLMN_RING PLMN_SMS")
	types = strings.Fields("NONE DENIED UNDEFINED ISO14443 ISO15693 EMAID EVCCID EVCOID ISO7812 CARD_TXN_NR CENTRAL " +
		"CENTRAL_1 CENTRAL_2 LOCAL LOCAL_1 LOCAL_2 PHONE_NUMBER KEY_CODE")
	short = regexp.MustCompile(`^[0-9A-Za-z:.,*+ -]{0,40}$`)
)

// harmless lists the fields that describe only the station, the meter or their activity, each with its allowed
// content.
var harmless = map[string]func(json.RawMessage) bool{
	"FV": scalar, "GI": scalar, "GS": scalar, "GV": scalar, "PG": scalar, "MV": scalar, "MM": scalar, "MS": scalar,
	"MF": scalar, "CT": scalar, "CI": scalar, "CF": scalar, "IS": scalar,
	"IL": among(append(slices.Clone(levels), "")), "IT": among(append(slices.Clone(types), "")), "IF": listed,
	"ID": among([]string{""}), "TT": among([]string{""}),
	"LC": only("LN", "LI", "LR", "LU"), "RD": readings,
}

func among(texts []string) func(json.RawMessage) bool {
	return func(raw json.RawMessage) bool {
		var text string
		return json.Unmarshal(raw, &text) == nil && slices.Contains(texts, text)
	}
}

func listed(raw json.RawMessage) bool {
	var list []string
	return json.Unmarshal(raw, &list) == nil &&
		!slices.ContainsFunc(list, func(s string) bool { return !slices.Contains(flags, s) })
}

func scalar(raw json.RawMessage) bool { return !strings.ContainsAny(string(raw[:1]), "{[") }

func only(names ...string) func(json.RawMessage) bool {
	return func(raw json.RawMessage) bool {
		found, err := members(raw)
		return err == nil && !slices.ContainsFunc(found, func(m member) bool {
			return !slices.Contains(names, m.name) || !scalar(m.value)
		})
	}
}

func readings(raw json.RawMessage) bool {
	var list []json.RawMessage
	if json.Unmarshal(raw, &list) != nil {
		return false
	}
	for _, one := range list {
		found, err := members(one)
		if err != nil || !only("TM", "TX", "RV", "RI", "RU", "RT", "CL", "EF", "ST")(one) {
			return false
		}
		for _, m := range found {
			if !short.MatchString(strings.Trim(string(m.value), `"`)) {
				return false
			}
		}
	}
	return true
}

type member struct {
	name  string
	value json.RawMessage
}

// members returns an object's members in order. A duplicate name is an error, because parsers disagree on which one
// counts.
func members(raw []byte) (list []member, err error) {
	d := json.NewDecoder(strings.NewReader(string(raw)))
	if token, err := d.Token(); err != nil || token != json.Delim('{') {
		return nil, errors.New("it is not a JSON object")
	}
	seen := make(map[string]bool)
	for d.More() {
		token, err := d.Token()
		if err != nil {
			return nil, err
		}
		m := member{name: fmt.Sprint(token)}
		if err := d.Decode(&m.value); err != nil {
			return nil, err
		}
		if seen[m.name] {
			return nil, fmt.Errorf("it has %s twice", m.name)
		}
		seen[m.name] = true
		list = append(list, m)
	}
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(raw[d.InputOffset():])) > 0 { // trailing text is signed too, and could contain anything
		return nil, errors.New("it has text after its JSON object")
	}
	return list, nil
}

// Names returns the name of a field that identifies or might identify the driver, or "" if the record has no such
// field. Every field is assumed to identify the driver unless the format defines it for another purpose.
func (r *Record) Names() string {
	found, err := members([]byte(r.Payload))
	if err != nil {
		return "an ambiguous payload: " + err.Error()
	}
	for _, m := range found {
		if allowed := harmless[m.name]; allowed == nil || !allowed(m.value) {
			return "the field " + m.name
		}
	}
	return ""
}

// driverIn returns the reason why the records must not be put on the ledger in full, or "" if none can identify a
// driver.
func driverIn(records []*Record) string {
	for _, r := range records {
		if by := r.Names(); by != "" {
			return "it names its driver by " + by + ", or might"
		}
	}
	return ""
}
