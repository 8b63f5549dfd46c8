"use strict";
// Language selection, and the texts that all pages share.

var lacre = lacre || {};

/** @typedef {"en" | "pt-BR"} Language */

/** The languages by their own names. @type {Record<Language, string>} */
lacre.languages = { en: "English", "pt-BR": "Português" };

/**
 * The reader's language. In order of priority: the URL's lang parameter (which is saved), the saved choice, and the
 * browser's preference.
 */
lacre.language = (() => {
  /** @type {(string | null | undefined)[]} */
  const wishes = [new URLSearchParams(location.search).get("lang")];
  try {
    if (wishes[0]) {
      localStorage.setItem("lang", wishes[0]);
    }
    wishes.push(localStorage.getItem("lang"));
  } catch {
    // without storage, no choice is saved
  }
  for (const wish of [...wishes, ...navigator.languages]) {
    for (const known of /** @type {Language[]} */ (Object.keys(lacre.languages))) {
      if (wish && wish.slice(0, 2).toLowerCase() === known.slice(0, 2)) {
        return known;
      }
    }
  }
  return /** @type {Language} */ ("en");
})();

/**
 * Takes a page's texts in every language and returns a lookup function for the reader's language: t("key", {count:
 * 3}). In a text, {name} is replaced by a value. {count|record|records} selects the first word if the value is 1, and
 * otherwise the second. The value may come from lacre.number, so a Portuguese 1.000 is plural. Values may come from
 * the ledger, so they pass through lacre.plain. words_test.go parses these lists: write each text in double quotes,
 * and join long texts with +.
 * @template {string} Key
 * @param {Record<Language, Record<Key, string>>} texts
 * @returns {(key: Key, values?: Record<string, string | number>) => string}
 */
lacre.words = (texts) => (key, values = {}) => texts[lacre.language][key].replace(
  /\{(\w+)(?:\|([^|}]*)\|([^|}]*))?\}/g, (_, name, one, many) => {
    const value = values[name];
    return one === undefined ? lacre.plain(String(value)) : String(value) === "1" ? one : many;
  });

lacre.sharedWords = lacre.words({
  en: {
    network: "Measurements that anyone can check",
    skip: "Skip to content",
    pages: "Pages",
    language: "Language",
    check: "Check a measurement",
    meters: "Meters",
    sites: "Sites",
    statistics: "Statistics",
    ledger: "Ledger",
    foot: "This page contacts only the server that it came from and stores nothing about you. The server's operator " +
      "could alter the page, so compare it with another organisation's site or check the receipt with independent " +
      "software.",
    footAlone: "This page is a single file and contacts no server. It could have been altered before it reached " +
      "you, so compare its SHA-256 with the one that organisations publish.",
    noScript: "This page needs JavaScript.",
    unreachable: "The server does not answer. Check your connection and try again in a moment.",
    unreadable: "The server's response cannot be read. Try again. If the problem persists, tell the site's operator.",
    unavailable: "The ledger cannot be read at the moment. Try again in a minute.",
    outdated: "This page shows the ledger as of {time}. The server has not been able to confirm anything newer, so " +
      "later measurements, suspensions and corrections may be missing.",
    refused: "The server rejected this request.",
    notFound: "Nothing with that name was found in the ledger.",
    notAllowed: "This is not public. The network's rules restrict it to the parties concerned.",
    busy: "The server is busy. Try again in a few seconds.",
    range: "{from} to\u00a0{until}",
    estimated: "≈ marks an estimate by an older version of the software. It can be far from the true figure, " +
      "especially on a day with few measurements.",
    plotted: "The points are estimates. The table gives what is known about each one.",
    sortBy: "Sort by {column}",
    speed: "Speed",
    energy: "Electricity",
    interval: "Electricity by interval",
    ocmf: "Charging records",
  },
  "pt-BR": {
    network: "Medições que qualquer pessoa pode conferir",
    skip: "Ir para o conteúdo",
    pages: "Páginas",
    language: "Idioma",
    check: "Conferir uma medição",
    meters: "Medidores",
    sites: "Locais",
    statistics: "Estatísticas",
    ledger: "Livro de registros",
    foot: "Esta página só consulta o servidor de onde veio e não guarda nada sobre você. Quem mantém o servidor " +
      "poderia alterá-la: compare com o site de outra organização ou confira o recibo com um programa independente.",
    footAlone: "Esta página é um só arquivo e não consulta nenhum servidor. Quem a entregou poderia tê-la alterado: " +
      "compare o SHA-256 dela com o que as organizações publicam.",
    noScript: "Esta página precisa de JavaScript.",
    unreachable: "O servidor não responde. Verifique sua conexão e tente de novo daqui a pouco.",
    unreadable: "Não é possível ler a resposta do servidor. Tente de novo; se continuar, avise quem mantém " +
      "esta página.",
    unavailable: "No momento não é possível ler o livro de registros. Tente de novo em um minuto.",
    outdated: "Esta página mostra o livro de registros como estava em {time}. O servidor não conseguiu confirmar " +
      "nada mais recente; podem faltar medições, suspensões e correções posteriores.",
    refused: "O servidor não aceitou esta consulta.",
    notFound: "Não há nada com esse nome no livro de registros.",
    notAllowed: "Esta informação não é pública. As regras da rede a restringem às partes interessadas.",
    busy: "O servidor está ocupado. Tente de novo em alguns segundos.",
    range: "{from} a\u00a0{until}",
    estimated: "≈ indica uma estimativa feita por uma versão anterior do software. Ela pode estar longe do valor " +
      "real, principalmente em dias com poucas medições.",
    plotted: "Os pontos são estimativas. A tabela mostra o que se sabe sobre cada um.",
    sortBy: "Ordenar por {column}",
    speed: "Velocidade",
    energy: "Eletricidade",
    interval: "Eletricidade por intervalo",
    ocmf: "Registros de recarga",
  },
});

/** For each approved module's name, whether it means a built-in instrument. It is null until it is loaded. */
lacre.instruments = /** @type {Record<string, boolean> | null} */ (null);

/** Loads lacre.instruments once. If that fails, the pages use words that suit any instrument. */
lacre.loadInstruments = async () => {
  lacre.instruments = lacre.instruments ||
    await lacre.get("/api/instruments").then((answer) => answer.built_in, () => null);
};

/**
 * Returns a module's name if it means a built-in instrument on this network.
 * @param {string} [name]
 */
lacre.builtIn = (name) => /** @type {const} */ (["speed", "energy", "interval", "ocmf"])
  .find((one) => one === name && lacre.instruments?.[one]);

/**
 * Returns the display name of an instrument. An instrument that is not built in keeps its name from the ledger.
 * @param {string} name
 * @returns {string}
 */
lacre.instrument = (name) => {
  const known = lacre.builtIn(name);
  return known ? lacre.sharedWords(known) : lacre.plain(name);
};

/** Maps the server's reason codes (docs/reference/errors.md) to shared texts. */
lacre.refusals = /** @type {Record<string, "notFound" | "notAllowed" | "busy">} */ ({
  NOT_FOUND: "notFound", UNKNOWN_METER: "notFound", PERMISSION_DENIED: "notAllowed", OVERLOADED: "busy",
});
