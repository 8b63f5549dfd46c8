"use strict";
// The texts for bill files.

var lacre = lacre || {};

lacre.billWords = lacre.words({
  en: {
    unreadable: "This bill file cannot be read",
    forged: "This bill file is not genuine",
    uncheckable: "This bill file cannot be checked",
    unconfirmed: "Not confirmed: do not rely on this file yet",
    contested: "Contested: there are objections to these measurements",
    incomplete: "Incomplete: this file does not prove the total",
    complete: "Complete: genuine records cover the period",
    completeAssuming: "Complete, if the assumptions below hold",
    unreadableWhy: "It is damaged, too large or newer than this page. Ask your supplier for the original file.",
    forgedWhy: "It was altered, or it belongs to another network. Do not rely on it. Ask your supplier for a new " +
      "copy, and tell the authority if that fails too.",
    uncheckableWhy: "It may or may not be genuine. Try a current copy of this page, or ask your supplier for a new " +
      "file.",
    unconfirmedWhy: "The keys that certified it have been replaced. This is common for an old file, but anyone who " +
      "obtained the retired keys could have forged it.",
    zoneUnconfirmed: "Not confirmed: the tariff periods cannot be checked",
    zoneUnconfirmedWhy: "The records are genuine and cover the period, but the energy of each tariff period depends " +
      "on the local time.",
    zoneDiffers: "At {time}, the time zone {zone} is {supplier} for the supplier but {verifier} for this page, so " +
      "the energy is not divided by tariff period, day or hour. Try a current copy of this page. If the difference " +
      "remains, ask your supplier for a new bill.",
    contestedWhy: "The competent authority decides what may be billed: show it this page.",
    incompleteWhy: "The reasons are listed below. Ask your supplier for a complete file, or how it arrived at the " +
      "amount on your bill.",
    completeWhy: "Compare the energy, and the supplier's claims below, with your bill. Prices are not checked.",
    examined: "Counters {first} to {last}, statements as of {time}; later counters are not examined.",
    claimed: "Billed, according to the supplier: meter {meter}, {from} to {until}.",
    sum: "The file's records add up to {imported} kWh taken from the grid and {exported} kWh fed into it.",
    existed: "These records existed by {time}, according to {authority}.",
    compareWhy: "The comparison sends only the size of the file's ledger to the server. It fetches no later " +
      "measurements or statements.",
    imported: "Taken from the grid",
    exported: "Fed into the grid",
    exportedBelow: "Fed into the grid (below zero)",
    importedShort: "Taken",
    exportedShort: "Fed in",

    assumptions: "The records cannot prove the following, and the amounts depend on it:",
    nothingBeforeReset: "No energy was lost when the meter's readings restarted at zero, before {time}.",
    noHiddenTest: "No record is a test signal. The authority had begun a test, and had not yet revealed its signals.",
    zoneData: "This page has the right rules for the time zone, on which the tariff periods depend. The file does " +
      "not state the supplier's rules.",

    faults: "What is missing or inconsistent",
    startUnproven: "The file begins too late: earlier counters may also concern this period.",
    missingCounter: "Counter {first} is missing from the file.",
    missingCounters: "Counters {first} to {last} are missing from the file.",
    fromUntil: "{from} to {until}",
    noMeasurement: "measurements are missing from the file",
    refused: "the approved software rejected the measurement",
    canary: "a test signal, which must not be billed",
    late: "the measurement arrived after the deadline",
    errorFlags: "the meter reported errors; the amount is included, but must not be used",
    measuredTwice: "measured twice, with different results",
    registersJump: "the meter's readings do not continue from the previous interval",
    unfinished: "the last interval was signed before it ended",
    more: "{count} more",

    claims: "The supplier's claims",
    claimsWhy: "The supplier chose the meter, the period, the time zone and the tariff periods. This page cannot " +
      "check them: compare them with your bill and your contract.",
    site: "Registered site: ",
    from: "Start of the period",
    until: "End of the period",
    zone: "Time zone",
    tariffs: "Tariff periods",
    tariff: "Period",
    tariffsCaption: "Energy in kWh, by the times that the supplier claims",
    holidays: "Holidays",
    none: "none stated",
    mon: "Mon",
    tue: "Tue",
    wed: "Wed",
    thu: "Thu",
    fri: "Fri",
    sat: "Sat",
    sun: "Sun",
    holiday: "holidays",

    consumption: "Consumption",
    byDay: "By day",
    byHour: "By hour, {day}",
    chartText: "A bar chart. The table below has the same values.",
    daysTable: "The days as a table",
    hoursTable: "The hours as a table",
    chooseDay: "Show the hours of",
    day: "Day",
    hour: "From",
    gap: "Incomplete",
    challenged: "Contested",
    clocksChange: "The clocks change on this day.",

    notPrices: "That the prices, the taxes or the sum to pay are right. This page only adds up certified energy.",
    notClaims: "That this meter is yours, or that the period, the time zone and the tariff periods are those of " +
      "your contract.",
    notSender: "That the meter itself signed the readings. An imported table is signed by its sender, who may be " +
      "the supplier, and not by the meter.",
    notLater: "That nothing later contradicts these records. Counters number a meter's records, and those after " +
      "{last} are not examined. Neither are statements after {time}, such as the report of a broken seal.",
    notOthers: "That any other document in the ZIP archive, such as an invoice, is right.",
  },
  "pt-BR": {
    unreadable: "Não é possível ler este arquivo de fatura",
    forged: "Este arquivo de fatura não é autêntico",
    uncheckable: "Não é possível conferir este arquivo de fatura",
    unconfirmed: "Autenticidade não confirmada: não use este arquivo ainda",
    contested: "Medições contestadas ou corrigidas neste período",
    incomplete: "Incompleto: este arquivo não comprova o total",
    complete: "Completo: registros autênticos cobrem o período",
    completeAssuming: "Completo, se as premissas forem válidas",
    unreadableWhy: "Ele está danificado, é grande demais ou é mais novo que esta página. Peça o arquivo original à " +
      "distribuidora.",
    forgedWhy: "Ele foi alterado ou pertence a outra rede. Não confie nele. Peça outra cópia à distribuidora e, se " +
      "ela também falhar, avise a autoridade competente.",
    uncheckableWhy: "Ele pode ou não ser autêntico. Tente uma cópia atual desta página ou peça um novo arquivo à " +
      "distribuidora.",
    unconfirmedWhy: "As chaves que o certificaram foram substituídas. Isso é comum em arquivos antigos, mas quem " +
      "tiver obtido as chaves desativadas pode tê-lo forjado.",
    zoneUnconfirmed: "Não confirmado: não é possível conferir os postos tarifários",
    zoneUnconfirmedWhy: "Os registros são autênticos e cobrem o período, mas a energia de cada posto tarifário " +
      "depende da hora local.",
    zoneDiffers: "Em {time}, o fuso horário {zone} é {supplier} para a distribuidora, mas {verifier} para esta " +
      "página. Por isso, a energia não é dividida por posto tarifário, dia ou hora. Tente uma cópia atual desta " +
      "página. Se a diferença continuar, peça uma nova fatura à distribuidora.",
    contestedWhy: "A autoridade competente decide o que pode ser cobrado: mostre a ela esta página.",
    incompleteWhy: "Os motivos estão abaixo. Peça à distribuidora um arquivo completo ou pergunte como ela chegou " +
      "ao consumo da sua fatura.",
    completeWhy: "Compare com sua fatura a energia e, abaixo, os dados informados pela distribuidora. Os preços não " +
      "são conferidos.",
    examined: "Medições de número {first} a {last}, declarações até {time}; as medições posteriores não são " +
      "examinadas.",
    claimed: "Faturado, segundo a distribuidora: medidor {meter}, de {from} até {until}.",
    sum: "Os registros do arquivo somam {imported} kWh consumidos da rede e {exported} kWh injetados nela.",
    existed: "Estes registros já existiam em {time}, segundo {authority}.",
    compareWhy: "A comparação envia ao servidor apenas o tamanho do livro de registros do arquivo. Ela não busca " +
      "medições nem declarações posteriores.",
    imported: "Energia consumida da rede",
    exported: "Energia injetada na rede",
    exportedBelow: "Energia injetada (abaixo do zero)",
    importedShort: "Consumida",
    exportedShort: "Injetada",

    assumptions: "Os valores dependem destas premissas não comprovadas:",
    nothingBeforeReset: "Nenhuma energia deixou de ser registrada quando as leituras do medidor voltaram a zero, " +
      "antes de {time}.",
    noHiddenTest: "Nenhum registro é sinal de teste. A autoridade havia iniciado um teste e ainda não havia revelado " +
      "os sinais.",
    zoneData: "Esta página tem as regras corretas do fuso horário, das quais dependem os postos tarifários. O " +
      "arquivo não informa as regras usadas pela distribuidora.",

    faults: "O que falta ou não confere",
    startUnproven: "O arquivo começa tarde demais: medições anteriores também podem se referir a este período.",
    missingCounter: "Falta no arquivo a medição de número {first}.",
    missingCounters: "Faltam no arquivo as medições de número {first} a {last}.",
    fromUntil: "De {from} até {until}",
    noMeasurement: "faltam medições no arquivo",
    refused: "o software aprovado rejeitou a medição",
    canary: "sinal de teste, que não pode ser cobrado",
    late: "a medição chegou fora do prazo",
    errorFlags: "o medidor sinalizou erros; o consumo está incluído, mas não deve ser usado",
    measuredTwice: "há duas medições, com resultados diferentes",
    registersJump: "as leituras do medidor não dão sequência às do intervalo anterior",
    unfinished: "o último intervalo foi assinado antes de terminar",
    more: "Mais {count}",

    claims: "Dados informados pela distribuidora",
    claimsWhy: "A distribuidora escolheu o medidor, o período, o fuso horário e os postos tarifários. Esta página " +
      "não pode conferi-los: compare-os com sua fatura e seu contrato.",
    site: "Local cadastrado: ",
    from: "Início do período",
    until: "Fim do período",
    zone: "Fuso horário",
    tariffs: "Postos tarifários",
    tariff: "Posto",
    tariffsCaption: "Energia em kWh, segundo os horários informados pela distribuidora",
    holidays: "Feriados",
    none: "não informados",
    mon: "seg",
    tue: "ter",
    wed: "qua",
    thu: "qui",
    fri: "sex",
    sat: "sáb",
    sun: "dom",
    holiday: "feriados",

    consumption: "Consumo",
    byDay: "Por dia",
    byHour: "Por hora, {day}",
    chartText: "Gráfico de barras. A tabela abaixo tem os mesmos valores.",
    daysTable: "Tabela dos dias",
    hoursTable: "Tabela das horas",
    chooseDay: "Mostrar as horas de",
    day: "Dia",
    hour: "Início",
    gap: "Incompleto",
    challenged: "Contestado",
    clocksChange: "Neste dia há mudança de horário.",

    notPrices: "Que os preços, os tributos ou o valor a pagar estão corretos. Esta página só soma a energia " +
      "certificada.",
    notClaims: "Que este medidor é o seu, ou que o período, o fuso horário e os postos tarifários são os do seu " +
      "contrato.",
    notSender: "Que o próprio medidor assinou as leituras. Uma tabela importada é assinada por quem a enviou, que " +
      "pode ser a distribuidora, e não pelo medidor.",
    notLater: "Que nada contradisse estes registros depois. Não são examinadas as medições posteriores à de número " +
      "{last}, nem as declarações posteriores a {time}, como a de um lacre rompido.",
    notOthers: "Que outros documentos no arquivo ZIP, como a própria fatura, estão corretos.",
  },
});
