package intervalfile

import (
	"regexp"
	"strings"
	"time"
)

// The patterns in this file match the results of fold. They cover English, Portuguese, Spanish, French, Italian,
// German, Dutch, Danish, Norwegian, Swedish and Finnish.

// Estimates.
var (
	// saysEstimate marks an estimate in any column.
	saysEstimate = anyWord(`estim(?:at|ad|ac|e)\w*|stim(?:at[aeio]|a)|substitu\w+|sustitu\w+|(?:inter|extra)pol\w+`,
		`imputed|reconstitue\w*|ricostruit\w|ersatzwert\w*|geschae?tzt\w*|schae?tz(?:ung|wert)\w*|geschat\w*`,
		`schatting|uppskatta\w+|stipulert|anslaa?(?:et|tt)|skonnet|arvio|arvioitu|rechnerisch ermittelt`)
	// saysUnmeasured and estimateCode mark an estimate only in a column of quality marks.
	saysUnmeasured = anyWord(`calcul\w+|calcolat\w|(?:be|er)rechnet|rechnerisch|berekend|beregnet|berakna\w+`,
		`provis\w+|provvis\w+|vorlae?ufig\w*|voorlopig\w*|prelimin\w+|temporary|midlertidig|forecast|prognos\w+`,
		`derived|profiled|missing|no data|invalid\w*|fault\w*|error|failed|bad|fehl\w+|gestort\w*|ungultig`,
		`reject\w*|discarded|gaps?|absent|lost|unavailable|not available|corrupt\w*`,
		`manquant\w*|mangler|saknas|puuttuva|epavarma|geen gegevens`,
		`questionable|doubtful|suspect|uncertain|unreliable|fraglich|nicht gultig`)
	estimateCode = wholeText(`[esf](?:\d\d)?|est|sub|subst|ew|l[23]|a0[235]`)
	saysMeasured = wholeText(`[armvw]|ok|act|val|l1|a04|good|normal|valid\w*|actual(?: read\w*)?|measured|metered|read`,
		`reale?|reel(?:le)?|medid[ao]|lid[ao]|mesuree?|misurat[ao]|effettiv[ao]|gemessen|messwert|wahrer wert`,
		`gemeten|uitgelezen|gevalideerd|geen verbruik|maa?lt|avlest|uppmatt|mitattu`,
		`no consumption|echtwert(?: gemessen)?|(?:(?:der )?wert ist )?gultig(?: l1)?`)
	qualityHeading = anyWord(`\w*qualit\w+|qualidade|calidad|\w*kwaliteit|\w*kvalitet|laatu|\w*status|statut|estado`,
		`stato|etat|situacao|flags?|validation|method|metodo|methode|nature|wertart|ableseart`,
		`(?:read|reading|value|data) type|type de (?:releve|mesure|valeur)`,
		`tipo (?:d[ei] )?(?:dato|leitura|lectura|lettura|medida|misura)`)
	// A heading that has both saysEstimate and namesMeasured is a legend of its column's marks.
	namesMeasured = anyWord(`actual|measured|reale?|reel(?:le)?|medid[ao]|gemessen|gemeten`)
	// In Italian, E stands for "effettivo" and S for "stimato".
	italianHeading = anyWord(`qualita|stato|dato|lettura|misura`)
	// fillers are the words that may accompany saysEstimate in the heading of a column of marks.
	fillers = anyWord(`is|in|or|y|n|yes|no|flag|values?|read|reading|data|usage|consumption|energy|import|export`,
		`actual|real|reel|valor|valore|valeur|wert|waarde|consumo|leitura|lectura|dato|indicator`)
	saysYes      = wholeText(`1(?: 0+)?|[xytsj]|yes|true|sim?|verdade[ir]+o|vero|oui|vrai|ja|wahr|waar|kylla`)
	saysNo       = wholeText(`0(?: 0+)?|n|f|no|false|nao|falso|non|faux|nein|falsch|nee|onwaar|nej|nei|ei`)
	negation     = regexp.MustCompile(`^(?:not?|non|nao|sem|sin|nicht|keine?|niet|geen|ikke|inte|ej|ei) `)
	otherSubject = anyWord(`costs?|price|bill|charges?|custo|preco|coste|precio|cout|prix|costo|prezzo|kosten|preis`,
		`prijs|pris|hinta|eur|co2|carbon|gas|water|temperature|weather|annual|battery|signal|relay`)
)

// Registers and units.
var (
	saysTotal = anyWord(`total\w*|totaal|sum|summ[ae]|som|somm?[ae]|suma|gesamt\w*|yhteensa|all|t0|tariff ?0`,
		`[12] 8 0`)
	saysPhase     = anyWord(`l[123]|phase|fase`)
	saysDirection = [2]*regexp.Regexp{
		anyWord(`import\w*|consum\w+|consommation|offtake|soutirage|prelievo`,
			`bezug|verbrauch|afname|levering|forbru\w+`),
		anyWord(`export\w*|inje[ck]\w+|inyec\w+|vertid[ao]|immissione|einspeisung|teruglevering|feed in|produ[ck]\w+`),
	}
	unitLabel = wholeText(`units?(?: of measure\w*)?|uom|unidade?(?: de medida)?|unite(?: de mesure)?`,
		`unita(?: di misura)?|(?:mass)?einheit|eenheid|(?:male)?enhe[dt]|yksikko\w*`)
)

// Times.
var (
	saysStart = anyWord(`(?:start|starts|starting|beginn?|beginning|from)(?:date|time|zeit|tijd|tid)?`,
		`inicio|desde|debut|inizio|von|^van|van$|van (?:utc|gmt|ces?t)|fra|fran|alkuaika`)
	saysEnd = anyWord(`(?:end|ends|ending|until|to)(?:date|time|zeit)?`,
		`fim|fin|hasta|fine|ende|bis|eind(?:e|tijd)|tot|till?|slutt?(?:tid)?|loppuaika`)
	// aboutTimes matches a title such as "Times mark the end of each interval".
	aboutTimes = anyWord(`(?:start|beginning|end) of (?:the |each )?interval`,
		`(?:interval|hour) (?:starting|beginning|ending)`)
	hourHeading   = wholeText(`hour(?: ending| number)?|hora|heure|ora|stunde|uur|timme|tunti`)
	periodHeading = wholeText(`(?:settlement |trading )?(?:period[eo]?|interval+o?)(?: number)?|position`)
	zoneHeading   = wholeText(`time ?zone|tz|tids[sz]one?|aikavyohyke|fuso orario`,
		`zeitzone|tijdzone|fuso(?: horario)?|zona horaria|fuseau(?: horaire)?`)
)

// Lengths of rows.
const (
	lengthWords = `duration|length|resolution|granularity|duracao|duracion|duree|durata|dauer|duur|varighe[dt]|` +
		`varaktighet|kesto|resoluc(?:ao|ion)|risoluzione|aufloe?sung|resolutie|[ou]pp?losning|resoluutio|` +
		`interval+(?:lae?nge|lengte|dauer|duur)|messperiode`
	rowWords = `interval+[eo]?|(?:time )?period[eo]?|read(?:ing)?|measurement|sampl(?:e|ing)|time|row`
)

var (
	// lengthHeading matches headings such as "Interval length (min)". One of the groups has the remaining words,
	// which may be a unit. "Interval" alone, or with hours, may number the rows.
	lengthHeading = wholeText(`(?:(?:`+rowWords+`) ?)?(?:`+lengthWords+`)`+
		`(?: (?:of|of the|d[eo]|del|dell|de l) (?:`+rowWords+`))?(?: (?:in |e[mn] |i )?(.+))?`,
		`interval+[eo]? (?:in |e[mn] |i )?(s|se[ckg]\w*|min\w*)`)
	timeUnits = map[time.Duration]*regexp.Regexp{
		time.Millisecond: wholeText(`ms|msec|millis(?:econds?)?`),
		time.Second:      wholeText(`s|se[ckg]s?|se[ckg][ou]nd\w*|sekuntia`),
		time.Minute:      wholeText(`m|mins?|minuu?t\w*|mm ss`),
		day:              wholeText(`d|days?`),
		time.Hour: wholeText(`h|hrs?|hours?|horas?|heures?|or[ae]|std|stunden?|uur|timer?|timmar`,
			`hh? mm(?: ss)?`),
	}
)

func anyWord(alternatives ...string) *regexp.Regexp {
	return regexp.MustCompile(`\b(?:` + strings.Join(alternatives, "|") + `)\b`)
}

func wholeText(alternatives ...string) *regexp.Regexp {
	return regexp.MustCompile(`^(?:` + strings.Join(alternatives, "|") + `)$`)
}

var (
	camelCase = regexp.MustCompile(`(\p{Ll}{2})(\p{Lu})`)
	combining = regexp.MustCompile(`\p{Mn}`)
	accents   = strings.NewReplacer("á", "a", "à", "a", "â", "a", "ã", "a", "ä", "a", "å", "a", "æ", "ae", "ç", "c",
		"é", "e", "è", "e", "ê", "e", "í", "i", "ñ", "n", "ó", "o", "ô", "o", "õ", "o", "ö", "o", "ø", "o", "ß", "ss",
		"ú", "u", "û", "u", "ü", "u", "º", " ")
)

// fold returns the words of a text in lower case, without accents and separated by single spaces.
func fold(text string) string {
	text = combining.ReplaceAllString(text, "")
	text = camelCase.ReplaceAllString(text, "$1 $2")
	text = accents.Replace(strings.ToLower(text))
	return strings.TrimSpace(notWord.ReplaceAllString(text, " "))
}
