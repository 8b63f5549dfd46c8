package office

import (
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

var delayField = parameterName(approval.Field{Name: "channel_delay", Unit: "us"})

func TestFormsNeverGuessTheChannelDelay(t *testing.T) {
	testtier.Integration(t)
	e, n := startEmpty(t)
	older := e.approveSchema(n, speed.Schema())
	newer := e.approveSchema(n, speed.Schema300())
	inPortuguese := func(want, path string, values ...string) {
		t.Helper()
		e.do("Tarefas", "tasks?lang=pt-BR")
		e.do(want, path, values...)
		e.do("Tasks", "tasks?lang=en")
	}
	const register, change = "form/register", "form/parameters"
	fields := append([]string{"rate=1000"}, pumpWith("spacing=2000")...)

	e.Desk.Simulated = false
	e.do(`href="#`+delayField, register, append(fields, newer, "channels=2", "table=none")...)
	e.Desk.Simulated = true
	e.recordSetting(register, append(fields, older), 1, speed.DefaultParameters(2000)...)

	e.do(`href="#`+delayField, change, "meter=pump", newer)
	e.do(`href="#`+delayField, "form/correct-parameters", "meter=pump", "reason=x", newer)
	inPortuguese("software anterior do medidor não tem", "form/spreadsheet", "change=parameters",
		"spreadsheet@a.csv=Medidor;Software\npump;speed 3.0.0\n")
	inPortuguese("não tem o parâmetro “Atraso entre canais”", "form/spreadsheet", "change=parameters",
		"spreadsheet@a.csv=Medidor;Atraso entre canais (ms)\npump;0,5\n")
	inPortuguese("passam-se 5000 us", change, "meter=pump", newer, delayField+"=5 ms")
	delayed := speed.DefaultParameters300(2000)
	delayed[speed.ParameterChannelDelay] = 500
	e.recordSetting(change, []string{newer, delayField + "=0,5 ms"}, 2, delayed...)
	e.recordSetting(change, []string{"seal=2"}, 3, delayed...)

	inPortuguese("O valor é 500 µs, mas este software pressupõe 0", change, "meter=pump", older)
	e.recordSetting(change, []string{older, delayField + "=0"}, 4, speed.DefaultParameters(2000)...)
}
