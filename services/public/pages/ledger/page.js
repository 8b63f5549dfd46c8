"use strict";
// The ledger page: whether all replicas agree, what each shows and signed, and the reported events.

(() => {
  const { el, badge, said, number, time, ago, table, ledgerWords: t } = lacre;

  /**
   * @typedef {object} Replica
   * @property {string} node_id
   * @property {string} organisation
   * @property {"same" | "different" | "silent" | "not asked"} state
   * @property {string} [tree_size]
   * @property {string} [root_hash]
   * @property {string} [time]
   * @property {number} [cosigners]
   */
  /**
   * @typedef {object} Standing
   * @property {string} network_id
   * @property {string} trust_digest
   * @property {number} quorum
   * @property {"raft" | "bft"} ordering
   * @property {"same" | "silent" | "different" | "unknown"} verdict
   * @property {{tree_size: string}} [compared]
   * @property {Replica[]} replicas
   * @property {{node_id: string, time: string}[]} cosigners
   * @property {{name: string, tree_size: string, time: string}[]} [witnesses]
   * @property {{file: string, tree_size: string, time: string}} [timestamp]
   */
  /** @typedef {{kind: string, subject: string, detail: string, organisation: string, block_time: string}} Report */
  /**
   * @typedef {object} Canary
   * @property {string} canary_id
   * @property {string} notified_body
   * @property {"open" | "overdue" | "match" | "mismatch"} state
   * @property {string} issued_at
   * @property {number} [vectors]
   * @property {number} [failed]
   */
  /** @typedef {{from?: string, until?: string, computed: {organisation: string, measurements: number}[]}} Computed */
  /**
   * The server's responses, stored as they arrive. A failed request stores its error instead.
   * @typedef {object} Told
   * @property {Standing | Error} [ledger]
   * @property {{total: number, newest: Report[]} | Error} [events]
   * @property {{total: number, canaries: Canary[]} | Error} [canaries]
   * @property {Computed | Error} [computed]
   */
  /** @type {Told} */
  const told = {};

  /**
   * Renders a response, a loading message or an error.
   * @template T
   * @param {T | Error | undefined} answer
   * @param {(answer: T) => (Child | Child[])} show
   * @returns {Child | Child[]}
   */
  const shown = (answer, show) => answer === undefined ? el("p", { class: "quiet" }, t("loading")) :
    answer instanceof Error ? el("p", { role: "alert" }, answer.message) : show(answer);

  /** @param {Standing} standing */
  const verdict = (standing) => {
    const asked = standing.replicas.filter((replica) => replica.state !== "not asked");
    const same = asked.filter((replica) => replica.state === "same");
    const newest = same.map((replica) => replica.time || "").sort().pop() || "";
    const colours = /** @type {const} */ ({ same: "good", silent: "doubt", unknown: "doubt", different: "bad" });
    const state = colours[standing.verdict];
    return el("section", { class: "card verdict " + state, "aria-live": "polite" },
      el("h2", null, t("question")),
      el("p", { class: "figure" }, badge(state, t(standing.verdict))),
      el("p", null, t(/** @type {"sameWhy"} */ (standing.verdict + "Why"), {
        asked: asked.length, same: same.length, records: number(standing.compared?.tree_size || 0),
        age: newest && ago(newest), all: standing.replicas.length, quorum: standing.quorum,
      })),
      el("button", { class: "button second screen", type: "button", click: load }, t("again")));
  };

  /** @param {Replica["state"]} state */
  const agrees = (state) => state === "same" ? badge("good", t("stateSame")) :
    state === "different" ? badge("bad", t("stateDifferent")) :
      state === "silent" ? badge("doubt", t("stateSilent")) : el("span", { class: "quiet" }, t("stateNotAsked"));

  /** @param {Standing} standing */
  const copies = (standing) => el("section", { class: "card" },
    table({
      caption: t("copies"), rows: standing.replicas, columns: [
        { title: t("organisation"), cell: (row) => said(row.organisation), sort: (row) => row.organisation },
        { title: t("agrees"), cell: (row) => agrees(row.state), sort: (row) => row.state },
        {
          title: t("entries"), number: true, cell: (row) => row.tree_size ? number(row.tree_size) : "–",
          sort: (row) => Number(row.tree_size || 0),
        },
        {
          title: t("newest"), cell: (row) => row.time ? el("span", { title: time(row.time) }, ago(row.time)) : "–",
          sort: (row) => row.time || "",
        },
        { title: t("signatures"), cell: (row) => row.cosigners ? t("signers", { count: row.cosigners }) : "–" },
        {
          title: t("root"),
          cell: (row) => row.root_hash ? el("code", { title: row.root_hash }, row.root_hash.slice(0, 12) + "…") : "–",
        },
      ],
    }),
    el("p", { class: "quiet" }, t("rootNote")));

  /** @param {Standing} standing */
  const signed = (standing) => el("div", { class: "cards" },
    el("section", { class: "card" }, el("h2", null, t("certificates")),
      el("ul", { class: "plain" }, standing.cosigners.map((signer) => el("li", null,
        said(standing.replicas.find((one) => one.node_id === signer.node_id)?.organisation || signer.node_id), " ",
        el("span", { class: "quiet" }, time(signer.time))))),
      el("p", { class: "quiet" },
        t("certificatesNote", { quorum: standing.quorum, replicas: standing.replicas.length })),
      el("p", { class: "quiet" }, t(standing.ordering))),
    el("section", { class: "card" }, el("h2", null, t("witnesses")),
      standing.witnesses?.length ? el("ul", { class: "plain" }, standing.witnesses.map((witness) => el("li", null,
        said(witness.name), " ", el("span", { class: "quiet" },
          t("witnessed", { entries: number(witness.tree_size), time: time(witness.time) }))))) :
        el("p", { class: "quiet" }, t("witnessesNone"))));

  /** @param {Standing} standing */
  const stamped = ({ timestamp }) => timestamp && el("section", { class: "card", id: "timestamp" },
    el("h2", null, t("stamp")),
    el("p", null, el("a", { href: lacre.root + "timestamps/" + timestamp.file },
      t("witnessed", { entries: number(timestamp.tree_size), time: time(timestamp.time) }))),
    el("p", { class: "quiet" }, t("stampNote")),
    el("p", null,
      el("a", { href: lacre.root + "timestamps/" + timestamp.file.replace(".txt", "-1.tsr") }, t("stampResponse")),
      " · ", el("a", { href: lacre.root + "timestamps/index" }, t("stampIndex"))));

  const events = () => el("section", { class: "card" }, el("h2", null, t("events")),
    shown(told.events, ({ total, newest }) => total === 0 ? el("p", null, badge("good", t("eventsNone"))) :
      table({
        caption: t("eventsNote") + (total > newest.length ? " " + t("eventsMore", { total: number(total) }) : ""),
        rows: newest, columns: [
          {
            title: t("what"), sort: (row) => row.kind, cell: (row) => [kind(row.kind),
              row.detail && el("details", { class: "quiet" }, el("summary", null, t("detail")), said(row.detail))],
          },
          { title: t("about"), cell: (row) => about(row.subject), sort: (row) => row.subject },
          { title: t("by"), cell: (row) => said(row.organisation), sort: (row) => row.organisation },
          { title: t("when"), cell: (row) => time(row.block_time), sort: (row) => row.block_time },
        ],
      })));

  /** @param {string} subject such as meter/ID or algorithm/HEX */
  const about = (subject) => {
    const [of, id] = subject.split("/");
    if (of === "meter" && id) {
      return el("a", { href: lacre.root + "meters/?id=" + encodeURIComponent(id) }, lacre.plain(id));
    }
    return of === "algorithm" && id ? [t("software"), " ", el("code", { title: id }, lacre.plain(id.slice(0, 12)) + "…")] :
      said(subject);
  };

  /** @param {string} name */
  const kind = (name) => {
    const known = /** @type {const} */ (["METER_EQUIVOCATION", "ENDORSERS_DISAGREE", "REFUSED_INSTALLATION",
      "ENGINE_DIVERGENCE", "EVIDENCE_READ"]).find((one) => one === name);
    return t(known || "otherEvent");
  };

  /** @param {Canary} canary */
  const outcome = (canary) => canary.state === "match" ? badge("good", t("canaryMatch")) :
    canary.state === "mismatch" ?
      badge("bad", t("canaryMismatch", { failed: canary.failed || 0, vectors: canary.vectors || 0 })) :
      canary.state === "overdue" ? badge("doubt", t("canaryOverdue")) : t("canaryOpen");

  const canaries = () => el("section", { class: "card" }, el("h2", null, t("canaries")),
    shown(told.canaries, ({ canaries: list }) => list.length === 0 ? [
      el("p", { class: "quiet" }, t("canariesNote")), el("p", null, t("canariesNone")),
    ] : table({
      caption: t("canariesNote"), rows: list, columns: [
        { title: t("test"), cell: (row) => said(row.canary_id), sort: (row) => row.canary_id },
        { title: t("result"), cell: outcome, sort: (row) => row.state },
        { title: t("authority"), cell: (row) => said(row.notified_body), sort: (row) => row.notified_body },
        { title: t("when"), cell: (row) => time(row.issued_at, { day: true }), sort: (row) => row.issued_at },
      ],
    })));

  const computed = () => el("section", { class: "card" }, el("h2", null, t("computed")),
    shown(told.computed, ({ from, until, computed: list }) => {
      if (!from || !until) {
        return el("p", { class: "quiet" }, t("computedNone"));
      }
      if (list.length === 0) {
        return el("p", { class: "quiet" }, t("computedNothing"));
      }
      const all = list.reduce((sum, one) => sum + one.measurements, 0), share = (/** @type {number} */ of) => of / all;
      return table({
        caption: from === until ? t("computedDay", { day: time(from, { day: true }) }) :
          t("computedNote", { from: time(from, { day: true }), until: time(until, { day: true }) }),
        rows: list, columns: [
          { title: t("organisation"), cell: (row) => said(row.organisation), sort: (row) => row.organisation },
          { title: t("measurements"), number: true, cell: (row) => number(row.measurements),
            sort: (row) => row.measurements },
          { title: t("share"), cell: (row) => lacre.chart.share(share(row.measurements)) },
        ],
      });
    }));

  /** @param {Standing} standing */
  const yourself = (standing) => el("section", { class: "card" }, el("h2", null, t("check")),
    el("p", null, t("checkNote")),
    el("p", null, el("a", { href: lacre.root + "api/trust" }, t("trustFile")), " · ",
      el("a", { href: lacre.root + "api/checkpoint" }, t("checkpointFile"))),
    el("dl", { class: "facts" }, el("dt", null, t("networkId")), el("dd", null, el("code", null, standing.network_id)),
      el("dt", null, t("trustDigest")), el("dd", null, el("code", null, standing.trust_digest))));

  lacre.page({
    name: "ledger", title: () => t("title"), draw: () => {
      const standing = told.ledger instanceof Error ? undefined : told.ledger;
      return [
        el("h1", null, t("title")), el("p", { class: "lead" }, t("lead")),
        standing ? verdict(standing) : el("section", { class: "card" }, shown(told.ledger, () => null)),
        standing && copies(standing), standing && signed(standing), standing && stamped(standing),
        events(), canaries(), computed(), standing && yourself(standing),
      ];
    },
  });

  function load() {
    for (const name of /** @type {const} */ (["ledger", "events", "canaries", "computed"])) {
      lacre.get("/api/" + name).then((answer) => { told[name] = answer; }, (error) => { told[name] = error; })
        .then(() => lacre.redraw());
    }
  }
  load();
})();
