"use strict";

var lacre = lacre || {};

lacre.startWords = lacre.words({
  en: {
    title: "Was this measured correctly?",
    lead: "Did you receive a fine or a bill? Find out in a minute whether the measurement behind " +
      "it is genuine and how its value was calculated.",
    code: "Code on your notice",
    codeHint: "It is printed beside the date of the measurement and looks like meter-12/4711/7K3MX…",
    check: "Check it",
    file: "Did you receive a file instead? ",
    fileLink: "Check the file",
    charged: "Did you charge an electric car? ",
    chargedLink: "Check the charging record",
    steps: "Why you do not have to take it on trust",
    stepMeter: "The meter signs",
    stepMeterText: "The instrument signs its raw signals, so any later change is detected.",
    stepCompute: "Independent organisations compute",
    stepComputeText: "Each organisation computes the value separately, with software that an authority approved.",
    stepKeep: "You can check",
    stepKeepText: "The result is stored in a ledger that several organisations maintain. Your browser repeats the " +
      "calculation.",
    more: "Explore",
    metersText: "Which meters are registered, where are they, and are they verified?",
    sitesText: "Which meters are at a given place?",
    statisticsText: "Which meters show unusual figures, such as many refusals or long silences?",
    ledgerText: "Do all organisations have the same ledger?",
    ledgerSame: "Right now they do.",
    ledgerMost: "Right now most do. This site has no answer from the others.",
    ledgerUnknown: "Right now this is unknown, because too few answered.",
    ledgerElse: "Right now not all do.",
  },
  "pt-BR": {
    title: "Esta medição está certa?",
    lead: "Recebeu uma multa ou uma conta? Veja em um minuto se a medição é " +
      "autêntica e como o valor foi calculado.",
    code: "Código da sua notificação",
    codeHint: "Ele fica ao lado da data da medição e se parece com meter-12/4711/7K3MX…",
    check: "Conferir",
    file: "Você recebeu um arquivo? ",
    fileLink: "Confira o arquivo",
    charged: "Recarregou um carro elétrico? ",
    chargedLink: "Confira o registro da recarga",
    steps: "Por que você não depende da palavra de ninguém",
    stepMeter: "O medidor assina",
    stepMeterText: "O equipamento assina seus sinais brutos, por isso qualquer alteração posterior é detectada.",
    stepCompute: "Organizações independentes calculam",
    stepComputeText: "Cada organização calcula o valor separadamente, com um software aprovado por uma autoridade.",
    stepKeep: "Você confere",
    stepKeepText: "O resultado fica em um livro de registros mantido por várias organizações. Seu próprio " +
      "navegador refaz o cálculo.",
    more: "Veja também",
    metersText: "Quais medidores existem, onde ficam e se estão com a verificação em dia.",
    sitesText: "Quais equipamentos há em cada local.",
    statisticsText: "Quais equipamentos têm números fora do comum, como muitas recusas ou longos períodos sem sinal.",
    ledgerText: "Todas as organizações têm o mesmo livro de registros?",
    ledgerSame: "Neste momento, sim.",
    ledgerMost: "Neste momento, a maioria tem. Este site não tem resposta das demais.",
    ledgerUnknown: "Neste momento, não é possível confirmar: faltam respostas.",
    ledgerElse: "Neste momento, nem todas.",
  },
});
