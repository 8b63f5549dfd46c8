package intervalfile

import (
	"regexp"
	"strings"
)

// The kinds of meter number. A metering point keeps its number if the device is replaced, and may have one number for
// import and another for export.
const (
	deviceKind = "device"
	pointKind  = "metering point"
	otherKind  = "other" // under a heading such as "Id"
)

// These patterns match the results of fold.
const (
	numberWords = `n|no|nr|num|number|numero|numer|nummer|id|sn|serial|serie|code|codigo|codice|kod|identifi\w+` +
		`|tunnus|bezeichnung`
	linkingWords = `d[aeiou]l?|electric(?:ity)?|smart`

	deviceNames = `meter|device|serial|serien?|medidor|contador|compteur|contatore|misuratore|matricola|matricule` +
		`|zae?hler|gerate?|maa?ler|matare?|mittarin?|licznika|msn`

	pointNames = `meter(?:ing)? point(?: administration| reference)?|mpan(?: core)?|mprn|ean(?: ?18)?|gsrn` + // Europe
		`|zae?hlpunkts?|messpunkts?|marktlokations?|messlokations?|malo|melo` + // Austria, Germany and Switzerland
		`|maa?lepunkts?|matpunkts?|anlaggnings|mittauspiste(?:en)?|kayttopaik(?:ka|an)` + // the Nordic countries
		`|prm|pdl|point de livraison|pod|punto di prelievo` + // France and Italy
		`|cups|(?:universal del )?punto de suministro|cpe|ponto de entrega|punkt poboru energii` + // Iberia and Poland
		`|esi ?id|service (?:point|agreement)|usage point` + // North America
		`|unidade consumidora|registro permanente de usuario` + // Latin America
		`|nmi|national meter(?:ing)? identifier|installation control point` // Australia and New Zealand

	// vaguePointNames have other meanings too. For example, Uc is also the voltage of phase C.
	vaguePointNames = `eic|ppe|said|uc|instalacao|nis|suministro|rpu|icp|supply number`
)

// monthOrDate matches texts such as 01/2024, Q1/2024, 31.01.2024, 2024-01 and 2024-01-31.
const monthOrDate = `(?:(?:0?[1-9]|1[0-2]|Q[1-4]|\d\d?[-/.]\d\d?)[-/.]20\d\d` +
	`|20\d\d[-/.](?:0[1-9]|1[0-2]|Q[1-4])(?:[-/.]\d\d)?)`

var (
	deviceHeading     = headingOf(deviceNames)
	pointHeading      = headingOf(`(?:import |export |meter )?(?:` + pointNames + `)(?: meter)?`)
	vaguePointHeading = headingOf(pointNames + `|` + vaguePointNames)
	// vagueDeviceHeading matches the headings that may also be above readings.
	vagueDeviceHeading = wholeText(`id`, `(?:(?:`+linkingWords+`) )*(?:`+deviceNames+`)`)

	decimalNumber = regexp.MustCompile(`^-?\d+[.,]\d+$`)
	fiveDigits    = regexp.MustCompile(`^(?:\D*\d){5}`)
	calendarText  = regexp.MustCompile(`^` + monthOrDate + `(?:[-–]` + monthOrDate + `)?$`)
)

// headingOf returns a pattern for headings that consist of names and of words such as "number".
func headingOf(names string) *regexp.Regexp {
	name := `(?:` + names + `)(?: ?(?:` + numberWords + `))*`
	return wholeText(`(?:(?:` + numberWords + `|` + linkingWords + `) )*` + name + `(?: ` + name + `)*`)
}

// kindOfNumber returns the kind of meter number that a value is under a folded heading or label, or "" if it is none.
func kindOfNumber(label, value string) string {
	switch {
	case deviceHeading.MatchString(label):
		return deviceKind
	case pointHeading.MatchString(label), vaguePointHeading.MatchString(label) && isLongNumber(value):
		return pointKind
	}
	return ""
}

// isLongNumber reports whether a text has at least five digits, and is neither a decimal number nor a date.
func isLongNumber(text string) bool {
	return fiveDigits.MatchString(text) && !decimalNumber.MatchString(text) && stampsIn(text) == nil &&
		!calendarText.MatchString(text)
}

// cutNumber splits the value of a label into a meter number and the words that follow it. The number may have spaces
// and letters, as in "1 ESY 1160 123456". It is empty if the value begins with a month or a date.
func cutNumber(value string) (number, rest string) {
	if isMonthName(value) {
		return "", ""
	}
	words := strings.Fields(value)
	for i, word := range words {
		isLabel := hasDigit(number) && strings.Contains(word, ":")
		isProse := fiveDigits.MatchString(number) && !hasDigit(word) && word != strings.ToUpper(word)
		if isLabel || isProse || calendarText.MatchString(strings.Trim(word, "(),.;")) {
			return strings.TrimRight(number, " ,.;-"), strings.Join(words[i:], " ")
		}
		number += word + " "
	}
	return value, ""
}

// isMonthName reports whether a text is like "January 2024".
func isMonthName(text string) bool {
	name, year, _ := strings.Cut(text, " ")
	return !hasDigit(name) && len(year) == len("2024") && stampsIn("1 "+text) != nil
}

// fieldsInSentence returns the meter numbers in a text such as "Load profile of meter no. 31774820".
func fieldsInSentence(text string) (fields []field) {
	const longestLabel = 6 // words
	words := strings.Fields(text)
	for i, word := range words {
		value := strings.Trim(word, "#(),.;")
		if !isLongNumber(value) {
			continue
		}
		for first := max(0, i-longestLabel); first < i; first++ {
			if label := fold(strings.Join(words[first:i], " ")); kindOfNumber(label, value) != "" {
				fields = append(fields, field{label, value})
				break
			}
		}
	}
	return fields
}
