"use strict";
// The languages of all pages, and the words that they share.

var lacre = lacre || {};

/** @typedef {"en" | "pt-BR"} Language */

/** The languages by their own names. @type {Record<Language, string>} */
lacre.languages = { en: "English", "pt-BR": "Português" };

/**
 * The reader's language: what the address asks for, which is kept, what was chosen before, what the browser prefers.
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
    // a browser without storage asks each time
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
 * Takes a page's words in every language, and returns the function that gives them in the reader's: t("key",
 * {count: 3}). In a text {name} stands for a value, and {count|record|records} for the first word if the value is
 * 1, else for the second. The value may be written by lacre.number: a Portuguese 1.000 is a thousand. Values may come
 * from the ledger, so they pass lacre.plain. The Go test in words_test.go reads these lists: keys and texts are plain,
 * in double quotes; a long text is joined by +.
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
    network: "Measurements that anybody can check",
    skip: "To the content",
    pages: "Pages",
    language: "Language",
    check: "Check a measurement",
    meters: "Meters",
    sites: "Sites",
    statistics: "Statistics",
    ledger: "Ledger",
    foot: "This page asks only the server that it came from, and keeps nothing about you. Whoever runs the " +
      "server could show you a false page: compare with another organisation's, or check the receipt with a " +
      "program of your own.",
    footAlone: "This page is one file, and asks no server. Whoever gave it to you could have changed it: compare " +
      "its SHA-256 with what organisations publish.",
    noScript: "This page needs JavaScript.",
    unreachable: "The server does not answer. Is this computer connected? Try again in a moment.",
    unreadable: "The server's answer cannot be read. Try again; if it stays so, tell who runs this page.",
    unavailable: "The ledger cannot be read at the moment. Try again in a minute.",
    refused: "The server did not accept this question.",
    notFound: "The ledger has nothing of that name.",
    notAllowed: "This is not for everybody: the network's rules keep it for those whom it concerns.",
    busy: "Many people are asking at the moment. Try again in a few seconds.",
    sortBy: "Sort by {column}",
    speed: "Speed",
    energy: "Electricity",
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
    foot: "Esta página só consulta o servidor de onde veio e não guarda nada sobre você. Quem mantém o " +
      "servidor poderia mostrar uma página falsa: compare com a de outra organização ou confira o recibo com " +
      "um programa seu.",
    footAlone: "Esta página é um só arquivo e não consulta nenhum servidor. Quem a entregou poderia tê-la alterado: " +
      "compare o SHA-256 dela com o que as organizações publicam.",
    noScript: "Esta página precisa de JavaScript.",
    unreachable: "O servidor não responde. Este computador está conectado? Tente de novo daqui a pouco.",
    unreadable: "Não é possível ler a resposta do servidor. Tente de novo; se continuar, avise quem mantém " +
      "esta página.",
    unavailable: "No momento não é possível ler o livro de registros. Tente de novo em um minuto.",
    refused: "O servidor não aceitou esta consulta.",
    notFound: "Não há nada com esse nome no livro de registros.",
    notAllowed: "Isto não é aberto a todos: as regras da rede o reservam a quem diz respeito.",
    busy: "Muitas pessoas estão consultando agora. Tente de novo em alguns segundos.",
    sortBy: "Ordenar por {column}",
    speed: "Velocidade",
    energy: "Eletricidade",
    ocmf: "Registros de recarga",
  },
});

/**
 * What an instrument measures. Those that only the ledger knows are shown by their names there.
 * @param {string} name
 * @returns {string}
 */
lacre.instrument = (name) => {
  const known = /** @type {const} */ (["speed", "energy", "ocmf"]).find((one) => one === name);
  return known ? lacre.sharedWords(known) : lacre.plain(name);
};

/** The shared words for reasons of a refusal (docs/reference/errors.md). */
lacre.refusals = /** @type {Record<string, "notFound" | "notAllowed" | "busy">} */ ({
  NOT_FOUND: "notFound", UNKNOWN_METER: "notFound", PERMISSION_DENIED: "notAllowed", OVERLOADED: "busy",
});
