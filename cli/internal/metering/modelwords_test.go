package metering_test

// A language has the words of utilities' exports. Extend it from real exports, never from the reader's lists of words.
type language struct {
	dates                        []string // layouts
	decimalComma                 bool
	date, clock, stamp           string
	ends                         [][2]string // start and end
	directions                   [][2]string // import and export
	tariffs                      [2]string
	total, net, value, unit      string
	register, customer, cost     string
	reactive, peak, zone, period string
	meters                       []string
	marks                        []marks
}

// marks describes a column that distinguishes measured values from estimates.
type marks struct{ heading, measured, estimated string }

// unknownMarks are columns in which at least one mark has no agreed meaning, so that only the user knows it.
var unknownMarks = []marks{{"Quality", "measured", "X"}, {"Quality", "A", "manual"}, {"Validation", "Y", "N"},
	{"Qualifier status", "220", "67"}, {"Quality", "G", "E"}, {"Flag", "", "X"}, {"Quality", "Final", "Pending"}}

var languages = map[string]language{
	"English": {
		dates: []string{"02/01/2006", "01/02/2006", "02-01-2006", "2 Jan 2006"},
		date:  "Date", clock: "Hour", stamp: "Timestamp",
		ends: [][2]string{{"start", "end"}, {"START TIME", "END TIME"}, {"From", "To"},
			{"interval_start", "interval_end"}},
		directions: [][2]string{{"import", "export"}, {"Import", "Export"}, {"IMPORT", "EXPORT"},
			{"Consumption", "Generation"}, {"Delivered", "Received"}},
		tariffs: [2]string{"Day", "Night"},
		total:   "Total", net: "Net", value: "Read Value", unit: "Units",
		register: "Read Type", customer: "Account Number", cost: "Estimated Cost",
		reactive: "Reactive", peak: "Max demand", zone: "Time zone", period: "Period",
		meters: []string{"Meter", "Meter Serial Number", "meter_id", "MeterNumber", "Serial No."},
		marks: []marks{{"Quality", "Actual", "Estimated"}, {"QualityFlag", "A", "E"}, {"Quality", "A", "S"},
			{"NOTES", "", "* This data was estimated"}, {"Estimated", "FALSE", "TRUE"}, {"is_estimated", "0", "1"},
			{"ESTIMATED_ACTUAL", "A", "E"}, {"Status", "Measured", "Substituted"}, {"remarks", "", "interpolated"}},
	},
	"German": {
		dates: []string{"02.01.2006"}, decimalComma: true,
		date: "Datum", clock: "Uhrzeit", stamp: "Messzeitpunkt",
		ends:       [][2]string{{"Zeit von", "Zeit bis"}, {"Beginn", "Ende"}},
		directions: [][2]string{{"Bezug", "Einspeisung"}, {"Verbrauch", "Lieferung"}},
		tariffs:    [2]string{"HT", "NT"},
		total:      "Summe", net: "Saldo", value: "Wert", unit: "Einheit",
		register: "Zählwerk", customer: "Kundennummer", cost: "Kosten",
		reactive: "Blindarbeit", peak: "Höchstleistung", zone: "Zeitzone", period: "Zeitraum",
		meters: []string{"Zählernummer", "Zähler", "Gerätenummer"},
		marks: []marks{{"Status", "Messwert", "Ersatzwert"}, {"Status", "W", "E"}, {"Ersatzwert", "", "x"},
			{"Qualität", "gemessen", "geschätzt"}, {"Qualität", "L1", "L3"}},
	},
	"French": {
		dates: []string{"02/01/2006"}, decimalComma: true,
		date: "Date", clock: "Heure", stamp: "Horodate",
		ends:       [][2]string{{"Début", "Fin"}},
		directions: [][2]string{{"Consommation", "Production"}, {"Prélèvement", "Injection"}},
		tariffs:    [2]string{"HP", "HC"},
		total:      "Total", net: "Solde", value: "Valeur", unit: "Unité",
		register: "Registre", customer: "Identifiant PRM", cost: "Coût",
		reactive: "Réactive", peak: "Puissance max", zone: "Fuseau horaire", period: "Période",
		meters: []string{"Compteur", "N° de compteur"},
		marks:  []marks{{"Nature de la donnée", "Réelle", "Estimée"}, {"Statut de la mesure", "R", "E"}},
	},
	"Dutch": {
		dates: []string{"02-01-2006"}, decimalComma: true,
		date: "Datum", clock: "Uur", stamp: "Tijdstip",
		ends:       [][2]string{{"Van", "Tot"}},
		directions: [][2]string{{"Afname", "Injectie"}, {"Levering", "Teruglevering"}},
		tariffs:    [2]string{"Dag", "Nacht"},
		total:      "Totaal", net: "Netto", value: "Volume", unit: "Eenheid",
		register: "Register", customer: "EAN-code", cost: "Kosten",
		reactive: "Inductief", peak: "Piekvermogen", zone: "Tijdzone", period: "Periode",
		meters: []string{"Meter", "Meternummer"},
		marks:  []marks{{"Validatiestatus", "Uitgelezen", "Geschat"}, {"Status", "Gevalideerd", "Geschat"}},
	},
	"Spanish": {
		dates: []string{"02/01/2006", "2006/01/02"}, decimalComma: true,
		date: "Fecha", clock: "Hora", stamp: "FECHA-HORA",
		ends:       [][2]string{{"Desde", "Hasta"}, {"Inicio", "Fin"}},
		directions: [][2]string{{"Consumo", "Vertido"}, {"AE", "AS"}},
		tariffs:    [2]string{"Punta", "Valle"},
		total:      "Total", net: "Neto", value: "Valor", unit: "Unidad",
		register: "Magnitud", customer: "CUPS", cost: "Coste",
		reactive: "Reactiva", peak: "Potencia máxima", zone: "Zona horaria", period: "Periodo",
		meters: []string{"Contador", "Nº de serie"},
		marks: []marks{{"Metodo_obtencion", "R", "E"}, {"REAL/ESTIMADO", "R", "E"},
			{"metodoObtencion", "Real", "Estimada"}},
	},
	"Portuguese": {
		dates: []string{"02/01/2006", "2006/01/02"}, decimalComma: true,
		date: "Data", clock: "Hora", stamp: "Data/Hora",
		ends:       [][2]string{{"Início", "Fim"}},
		directions: [][2]string{{"Consumo registado", "Injeção registada"}, {"Consumo", "Geração"}},
		tariffs:    [2]string{"Ponta", "Fora Ponta"},
		total:      "Total", net: "Saldo", value: "Valor", unit: "Unidade",
		register: "Grandeza", customer: "Unidade consumidora", cost: "Custo",
		reactive: "Reativa", peak: "Demanda máxima", zone: "Fuso horário", period: "Período",
		meters: []string{"Medidor", "Contador"},
		marks:  []marks{{"Estado", "Real", "Estimada"}, {"Origem", "Medido", "Estimado"}},
	},
}
