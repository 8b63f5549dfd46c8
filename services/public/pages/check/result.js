"use strict";
// Renders the result of a check: the verdict, the reason, then the details.

var lacre = lacre || {};

/** @typedef {"file" | "compared" | "code"} Source a file, that file with today's ledger, or a notice code */

lacre.result = (() => {
  const { el, checkWords: t } = lacre, { unsettled, beyondEpoch, incomplete, lacksTolerance } = lacre.assessment;
  /** @typedef {Parameters<typeof t>[0]} Word */
  /** @typedef {Record<string, string | number>} Facts */

  /** @param {Texts} texts */
  const say = (texts) => texts[lacre.language] || texts.en;

  /** @param {string} text @param {string} [unit] */
  const quantity = (text, unit) => lacre.number(text) + (unit && unit !== "1" ? "\u00a0" + unit : "");

  /**
   * Returns the text key of a step: "re-execution" becomes reExecution.
   * @param {string} name
   */
  const key = (name) => /** @type {Word} */ (name.replace(/[ -](\w)/g, (_, letter) => letter.toUpperCase()));

  /**
   * Returns a label with its content.
   * @param {string} label
   * @param {...Child} parts
   */
  const fact = (label, ...parts) => [el("dt", null, label), el("dd", null, ...parts)];

  /**
   * Returns what the national table made of the value that is shown (core/receipt, Considered).
   * @param {Answer} a
   * @returns {any}
   */
  const considered = (a) => (a.assessment?.show === "recalculated" ? a.summary.recalculated : a.summary)?.considered;

  /**
   * Returns the values for the placeholders in the steps' texts.
   * @param {Answer} a
   * @returns {Facts}
   */
  const facts = (a) => {
    const s = a.summary || {}, ledger = s.ledger || {}, approved = s.approved || {};
    const table = considered(a)?.table || {};
    /** @param {string[] | undefined} list */
    const join = (list) => new Intl.ListFormat(lacre.language, { type: "conjunction" }).format(list || []);
    return {
      bytes: lacre.number(a.bytes), index: lacre.number(ledger.index ?? "–"),
      size: lacre.number(ledger.treeSize ?? "–"), origin: ledger.origin || "–",
      meter: s.meter || "–", counter: s.counter ?? "–",
      names: join(a.certifiers?.names || ledger.cosigners), software: `${approved.name} ${approved.version}`,
      body: approved.notifiedBody || "–", table: `${table.id} ${table.version}`,
      endorsers: join((s.endorsers || []).map((/** @type {{organisation: string}} */ one) => one.organisation)),
      time: lacre.time(s.standing?.checkpoint || ledger.cosigned || "–"),
      expires: lacre.time(a.existed?.expires || "–"),
      signed: a.certifiers?.signed ?? "–", all: a.certifiers?.all ?? "–",
    };
  };

  /**
   * Returns the step that decided the verdict, if any.
   * @param {Answer} a
   */
  const decisive = (a) => a.report?.steps.find((step) => step.verdict === a.report?.verdict && !step.optional);

  /**
   * Returns the sentence under the headline.
   * @param {Answer} a
   * @param {Assessment} found
   */
  const explanation = (a, found) => {
    const step = decisive(a), name = step ? t(key(step.name)) : "";
    if (beyondEpoch(found)) {
      return t("beyondEpochWhy");
    }
    if (unsettled(found)) {
      return t("unsettledWhy");
    }
    switch (found.outcome) {
      case "forged":
        return step?.name === "current ledger" ? t("notInLedger") : t("badWhy", { step: name });
      case "uncheckable":
        return step?.name === "canonical form" ? t("changed") : !a.trust ? t("noTrust") :
          step?.name === "certificate" ? t("oldTrust") : t("doubtWhy", { step: name });
      case "corrected":
        return t(found.use === "recalculated" ? "correctedWhy" : "correctedNoValueWhy");
      case "unknown":
      case "unchallenged":
        return "";
      default:
        return t(`${found.outcome}Why`);
    }
  };

  /**
   * Returns what the reader can do to get a complete answer. It never suggests a step that the reader has taken.
   * @param {Answer} a
   * @param {Assessment} found
   * @param {Source} source
   */
  const remedy = (a, found, source) => {
    if (!incomplete(found)) {
      const codeHelps = found.outcome === "corrected" && a.kind === "receipt";
      return codeHelps ? t(lacre.root ? "enterCode" : "enterCodeOffline") : "";
    }
    if (source !== "file") {
      return t("unconfirmedWhy");
    }
    if (unsettled(found)) {
      return t(lacre.root ? "settle" : "settleOffline");
    }
    return (found.asOf ? "" : t("unknownWhy") + " ") + t(lacre.root ? "clickCompare" : "compareOffline");
  };

  /**
   * Names the companion files that a complete answer needs.
   * @param {Assessment} found
   * @param {string} stem how their names begin
   */
  const missing = (found, stem) => {
    const names = (found.missing || []).filter((kind) => kind !== "bundle").map((kind) => `${stem}.${kind}`);
    return names.length > 0 && incomplete(found) && el("p", { class: "missing" },
      t(names.length > 1 ? "missingFiles" : "missingFile"), " ", lacre.said(names.join(", ")));
  };

  /** @param {Answer} a */
  const headline = (a) => a.assessment ? lacre.assessment.line(a.assessment, a.instrument) :
    t(a.kind === "trust" && a.trust ? "trustTitle" : "unknownTitle");

  /**
   * Returns the colour and the explanation of an answer.
   * @param {Answer} a
   * @param {Source} source
   * @returns {{state: "good" | "doubt" | "bad", why: string}}
   */
  const verdict = (a, source) => {
    if (a.kind === "trust" && a.trust) {
      return { state: "good", why: t("trustUsed") };
    }
    const found = a.assessment;
    if (!found) {
      return { state: "doubt", why: t(a.case ? "badCase" : a.kind === "unknown" ? "unknown" : "changed") };
    }
    const why = explanation(a, found) + " " + remedy(a, found, source);
    return { state: lacre.assessment.colour(found), why: why.trim() };
  };

  /**
   * Describes how a verified record was checked.
   * @param {Answer} a
   */
  const method = (a) => {
    if (unsettled(a.assessment)) {
      return t("unsettledChecked");
    }
    /** @param {string} name */
    const passed = (name) => a.report?.steps.find((step) => step.name === name)?.verdict === "verified";
    return t(passed("re-execution") ? "computed" : passed("endorsements") ? "endorsed" : "certified", facts(a));
  };

  /**
   * Writes a quantity of a Figure in the reader's language. No digit changes.
   * @param {string} text
   */
  const amount = (text) => quantity(text.split(" ")[0], text.split(" ").slice(1).join(" "));

  /**
   * Renders the value to use, in large type.
   * @param {Figure} f
   * @param {Figure | undefined} replaced the certified value, if f is recalculated
   * @param {any} table what the national table made of the measured value (core/receipt, Considered)
   */
  const large = (f, replaced, table) => {
    const [number, ...unit] = (f.Considered || f.Measured).split(" ");
    const old = replaced && (f.Considered && replaced.Considered || replaced.Measured);
    const label = f.Considered ? (replaced ? "countsRecalculated" : "counts") :
      (replaced ? "measuredRecalculated" : "measured");
    return el("dl", { class: "values" },
      el("div", null, el("dt", null, t(label)), el("dd", null,
        el("strong", null, lacre.number(number), el("small", null, " " + unit.join(" "))),
        replaced && el("p", null, lacre.badge("doubt", t("notEndorsed"))),
        old && el("p", null, t("replaced"), " ", el("del", null, amount(old))))),
      (f.Considered || f.Uncertainty) && el("div", null,
        f.Considered && el("dt", null, t(replaced ? "measuredRecalculated" : "measured")),
        el("dd", null, f.Considered && el("b", null, amount(f.Measured) + " "),
          f.Uncertainty && t("uncertainty", { value: amount(f.Uncertainty) }),
          f.Considered && !table.errorOnlyStated && el("p", { class: "quiet" },
            t("less", { value: quantity(table.permissibleError, table.unit) })))));
  };

  /**
   * Renders a value that may be shown but not used, in normal type.
   * @param {Figure} f
   * @param {Figure} [replaced] as for large
   */
  const small = (f, replaced) => el("p", { class: "unusable" },
    t(replaced ? "onlyRecalculated" : "onlyRecorded"), " ", t("measured"), " ", amount(f.Measured),
    f.Considered && ["; ", t("counts").toLowerCase(), " ", amount(f.Considered)].join(""), ".");

  /**
   * Returns the value to use, or null.
   * @param {Answer} a
   */
  const usable = (a) => a.shown && a.assessment?.use !== "none" ?
    large(a.shown, a.replaced, considered(a)) : null;

  /**
   * Returns the values that must not be used, or null.
   * @param {Answer} a
   */
  const unusable = (a) => {
    if (a.assessment?.use !== "none") {
      return null;
    }
    return a.shown ? small(a.shown, a.replaced) : a.replaced &&
      el("p", null, t("replaced"), " ", el("del", null, amount(a.replaced.Considered || a.replaced.Measured)));
  };

  /**
   * Renders the verification certificate that counts after all corrections.
   * @param {{certificate: string, verifiedUntil: string, subjects: {of: string, atCapture: string, now: string}[]}} s
   */
  const verification = (s) => {
    const original = s.subjects.find((subject) => subject.of === "certificate");
    const values = { certificate: s.certificate, time: lacre.limit(s.verifiedUntil) };
    if (original?.atCapture !== "valid") {
      return fact(t("verification"), t("verificationLost", values));
    }
    const corrected = original.now.startsWith("corrected");
    return fact(t(corrected ? "verificationCorrected" : "verification"), t("until", values));
  };

  /**
   * Names the national table of a recalculated value, if a correction changed it.
   * @param {any} s the summary
   */
  const correctedTable = (s) => {
    const table = s.recalculated?.considered?.table;
    return table && table.id !== s.considered?.table?.id && fact(t("tableCorrected"), t("tableVersion", table));
  };

  /**
   * Renders the site and the lane, as corrected.
   * @param {any} s the summary
   */
  const where = (s) => {
    /** @type {CorrectedField[]} */
    const changes = s.standing?.changes || [];
    if (!s.site) { // a receipt does not have the fields that stayed the same
      return s.standing?.correctedSite && fact(t("whereCorrected"), lacre.said(s.standing.correctedSite));
    }
    const name = changes.find((c) => c.what === "site")?.to ?? s.site.name;
    const lane = changes.find((c) => c.what === "lane")?.to ?? s.site.lane;
    const label = t(s.standing?.correctedSite ? "whereCorrected" : "where");
    return name && fact(label, lacre.said(name), lane && t("lane", { lane }));
  };

  /** @param {Answer} a */
  const circumstances = ({ summary: s, session, intervals, instrument }) => el("dl", { class: "facts" },
    intervals && [fact(t("intervalsFrom"), lacre.time(intervals.from)),
      fact(t("intervalsUntil"), lacre.time(intervals.until))].flat(),
    session ? [fact(t("sessionBegun"), lacre.time(session.begun), ", ", t("stationClock")),
      fact(t("sessionEnded"), lacre.time(session.ended)), fact(t("imported"), lacre.time(s.capturedAt))].flat() :
      fact(t(instrument === "ocmf" ? "imported" : intervals ? "signed" : "when"), lacre.time(s.capturedAt),
        instrument !== "ocmf" && ", " + t("clock", { device: lacre.assessment.device(instrument) })),
    session?.register && fact(t("sessionRegister"), session.register),
    where(s),
    fact(t(instrument === "speed" ? "speedMeter" : "meter"), t("number", { meter: s.meter, counter: s.counter })),
    s.standing?.certificate && verification(s.standing),
    s.standing?.changes && lacre.correctedFields(s.standing.changes, Boolean(instrument)),
    correctedTable(s),
    s.approved && fact(t("software"),
      lacre.said(`${s.approved.name} ${s.approved.version}`), ", ", lacre.said(s.approved.manufacturer)));

  /**
   * Shortens the digests in a signer's reason. The list of objections has the whole text.
   * @param {string} text
   */
  const abridged = (text) => text.replace(/\b([0-9a-f]{8})[0-9a-f]{56}\b/g, "$1…");

  /**
   * Renders the first card: the outcome, the value to use and the reason.
   * @param {Answer} a
   * @param {Source} source
   * @param {string} stem as for missing
   */
  const card = (a, source, stem) => {
    const { state, why } = verdict(a, source), found = a.assessment, proved = a.report?.verdict === "verified";
    return el("section", { class: "card verdict " + state, id: "verdict", "data-outcome": found?.outcome },
      el("h2", { tabindex: "-1" }, headline(a)),
      el("div", { class: "answer" },
        usable(a), found && lacre.assessment.reasons(found, a.instrument, abridged),
        why && el("p", { class: "why" }, why),
        found && source === "file" && missing(found, stem), unusable(a),
        found && lacre.assessment.caveats(found, a.instrument)),
      a.existed && el("p", { class: "existed" },
        t("existed", { time: lacre.time(a.existed.by), authority: a.existed.authority }),
        unsettled(found) && " " + t("existedOnly")),
      a.case && found && el("p", null, t("caseReport")),
      [a.why, a.unused, ...a.ignored || []].map((text) =>
        text && el("p", { class: "quiet" }, t("technical"), el("span", { lang: "en" }, lacre.said(text)))),
      proved && [circumstances(a), el("p", { class: "quiet" }, method(a))]);
  };

  /** @param {Signals} g */
  const signals = (g) => {
    const channels = g.channels || [], sums = g.byHand || [];
    const names = channels.map((_, i) => g.names?.[i] ? say(g.names[i]) : t("channel", { number: i + 1 }));
    const marks = (g.marks || []).map((mark) => ({ x: mark.at / g.rateHz * 1000, y: mark.level, series: mark.channel,
      text: `${names[mark.channel]}, ${say(mark.says)}: ${lacre.number(mark.at / g.rateHz * 1000, 2)} ms` }));
    return el("section", { class: "card" }, el("h2", null, g.title ? say(g.title) : t("signals")),
      g.text ? el("pre", { class: "record", tabindex: "0" }, g.text) : lacre.chart.lines({
        title: t("signals"), headed: !g.title, height: 360, marks, x: { title: t("ms") }, y: { title: t("counts16") },
        description: t("signalsText", { count: lacre.number(g.samples), channels: channels.length,
          marks: marks.map((mark) => mark.text).join(", ") || t("none") }),
        series: channels.map((points, i) => ({ name: names[i],
          points: points.map(([at, counts]) => /** @type {[number, number]} */ ([at / g.rateHz * 1000, counts])) })),
      }),
      sums.length > 0 && [el("h3", null, t("byHand")), ...sums.map((sum) => el("p", { class: "sum" },
        say(sum.says).replace(/\{(\w+)\}/g,
          (_, name) => quantity(sum.quantities[name].text, sum.quantities[name].unit)))),
      g.text ? null : el("p", { class: "quiet" }, t("byHandNote"))]);
  };

  /**
   * Returns the text key of a step's heading. A case file is not called intact, because no signature covers it all.
   * @param {Answer} a
   * @param {Step} step
   */
  const heading = (a, step) =>
    step.name === "canonical form" && (a.case || unsettled(a.assessment)) ? "formOnly" : key(step.name);

  /**
   * Returns the text key that describes a step that passed.
   * @param {Answer} a
   * @param {Step} step
   */
  const compared = (a, step) => step.name === "time stamp" && !a.existed ? "existedOnly" :
    step.name === "national table" && !considered(a)?.table ? "noTable" :
    /** @type {Word} */ (heading(a, step) + "Ok");

  /**
   * Returns the steps to list. A table that passed its step may not be the one that the value needs.
   * @param {Answer} a
   */
  const listed = (a) => (a.report?.steps || []).filter((step) =>
    !(step.name === "national table" && step.verdict === "verified" && lacksTolerance(a.assessment)));

  /** @param {Answer} a */
  const steps = (a) => el("section", { class: "card" }, el("h2", null, t("steps")),
    unsettled(a.assessment) && el("p", null, t("unsettledSteps")),
    el("ol", { class: "checks" }, listed(a).map((step) => el("li", { class: step.verdict },
      el("span", { role: "img", "aria-label": t(step.verdict) },
        { verified: "✓", refuted: "✗", undecidable: "?" }[step.verdict]),
      el("div", null, el("h3", null, t(heading(a, step))),
        step.verdict === "verified" ? el("p", null, t(compared(a, step), facts(a))) :
          step.name === "signing keys" ? el("p", null, t("signingKeysOpen")) :
            el("p", null, step.name === "time stamp" && t("timeStampOpen") + " ",
              t("technical"), el("span", { lang: "en" }, lacre.said(step.detail))))))));

  /** @param {Answer} a */
  const limits = (a) => el("section", { class: "card" }, el("h2", null, t("provesNot")),
    el("ul", null, /** @type {Word[]} */ (["sensor", "time",
      a.summary?.standing?.whole ? "freshness" : "freshnessUnknown", "law", "page"]).map((word) =>
      el("li", null, t(word, facts(a))))));

  /**
   * Renders everything below the verdict.
   * @param {Answer} a
   */
  const details = (a) => {
    const s = a.summary, sound = a.report?.verdict !== "refuted";
    return [
      a.against?.length ? el("section", { class: "card against" }, el("h2", null, t("against")),
        el("ul", null, a.against.map(lacre.objection)),
        !unsettled(a.assessment) && el("p", { class: "quiet" }, t("againstNote"))) : null,
      a.signals && sound ? signals(a.signals) : null,
      a.report ? steps(a) : null,
      s && sound ? limits(a) : null,
    ];
  };
  return { headline, card, details, facts, fact };
})();
