"use strict";

var lacre = lacre || {};

lacre.startWords = lacre.words({
  en: {
    title: "Was this measured correctly?",
    lead: "You received a notice about your speed, or a bill for energy. Here you see within a minute " +
      "whether the measurement behind it is genuine, and how it came about.",
    code: "Code on your notice",
    codeHint: "It stands beside the date of the measurement and looks like road-12/4711/7K3MX…",
    check: "Check it",
    file: "You received a file instead? ",
    fileLink: "Check the file",
    steps: "Why you need not believe anybody",
    stepMeter: "The meter signs",
    stepMeterText: "The instrument beside the road signs its raw signals. Whoever changes them later is found out.",
    stepCompute: "Others compute",
    stepComputeText: "Independent organisations each compute the value with software that an authority approved.",
    stepKeep: "Everybody can check",
    stepKeepText: "The result stands in a ledger that several organisations keep. Your own browser computes " +
      "it again.",
    more: "Look around",
    metersText: "Which instruments are there, where, and are they verified?",
    sitesText: "What measures at a place that you know?",
    statisticsText: "What is unusual: many refusals, silent meters, changed distributions.",
    ledgerText: "Do all organisations show the same?",
    ledgerSame: "Right now they do.",
    ledgerElse: "Right now not all do.",
  },
  "pt-BR": {
    title: "Esta medição está certa?",
    lead: "Você recebeu uma notificação sobre sua velocidade ou uma conta de energia. Aqui você vê em um " +
      "minuto se a medição é autêntica e como se chegou a ela.",
    code: "Código da sua notificação",
    codeHint: "Ele fica ao lado da data da medição e se parece com road-12/4711/7K3MX…",
    check: "Conferir",
    file: "Você recebeu um arquivo? ",
    fileLink: "Confira o arquivo",
    steps: "Por que você não precisa acreditar em ninguém",
    stepMeter: "O radar ou medidor assina",
    stepMeterText: "O instrumento na via assina seus sinais brutos. Quem os alterar depois será descoberto.",
    stepCompute: "Outros calculam",
    stepComputeText: "Organizações independentes calculam o valor, cada uma por si, com um programa aprovado " +
      "por uma autoridade.",
    stepKeep: "Qualquer pessoa confere",
    stepKeepText: "O resultado fica em um livro de registros mantido por várias organizações. Seu próprio " +
      "navegador refaz o cálculo.",
    more: "Veja também",
    metersText: "Que instrumentos existem, onde, e estão com a verificação em dia?",
    sitesText: "O que mede em um lugar que você conhece?",
    statisticsText: "O que chama a atenção: muitas recusas, medidores em silêncio, distribuições que mudaram.",
    ledgerText: "Todas as organizações mostram o mesmo?",
    ledgerSame: "Neste momento, sim.",
    ledgerElse: "Neste momento, nem todas.",
  },
});
