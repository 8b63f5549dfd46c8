"use strict";
// The verifier as a function. It begins to load at once, and a file that is judged by it leaves the page for a worker
// of the same page, and for nowhere else.

var lacre = lacre || {};

/** @typedef {{standing?: Uint8Array, register?: Uint8Array}} Beside the files that accompany a receipt or bundle */
/** @typedef {{text: string, unit: string}} Quantity */
/** @typedef {{Measured: string, Uncertainty: string, Considered: string}} Figure core/receipt; each has its unit */
/** @typedef {Record<string, string>} Texts in each language */
/** @typedef {{name?: string, unit?: string, text: string}} Value */
/** @typedef {{name: string, verdict: "verified" | "refuted" | "undecidable", detail: string,
 *   optional?: boolean}} Step */
/**
 * @typedef {object} Answer what services/public/page/answer says of a file
 * @property {"receipt" | "bundle" | "trust" | "unknown"} kind
 * @property {string} [sha256] in base64
 * @property {number} bytes
 * @property {string} [why]
 * @property {string} [unused]
 * @property {{verdict: Step["verdict"], conclusion: string, steps: Step[]}} [report]
 * @property {any} [summary] core/receipt, Summary
 * @property {Assessment} [assessment]
 * @property {Figure} [shown] the value that the assessment shows
 * @property {Figure} [replaced] the certified value, if a correction replaced it
 * @property {{begun: string, ended: string}} [session]
 * @property {string} [instrument]
 * @property {Objection[]} [against]
 * @property {{signed: number, all: number, names: string[], organisations: boolean}} [certifiers]
 * @property {boolean} [development]
 * @property {{origin: string, digest: string}} [trust]
 * @property {Signals} [signals]
 */
/**
 * @typedef {object} Signals
 * @property {number} rateHz
 * @property {string} [text] what is shown instead of a drawing
 * @property {number} samples
 * @property {[number, number][][] | null} channels
 * @property {Texts} [title]
 * @property {Texts[]} [names] of the channels
 * @property {number} [until]
 * @property {{channel: number, at: number, level: number, says: Texts}[]} [marks]
 * @property {{says: Texts, quantities: Record<string, Quantity>}[]} [byHand]
 */

lacre.verifier = (() => {
  /** @type {Map<number, {resolve: (answer: Answer) => void, reject: (error: Error) => void}>} */
  const waiting = new Map();
  let last = 0;

  /**
   * What is inside the page, if the page is one file.
   * @param {string} id
   */
  const inside = (id) => document.getElementById(id)?.textContent?.trim() || "";

  /** @param {string} text */
  const bytes = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));

  const packed = inside("verifier"), code = inside("worker"), trust = inside("trust");

  const worker = new Worker(code ?
    URL.createObjectURL(new Blob([bytes(code)], { type: "text/javascript" })) : "worker.js");

  /** @type {Promise<void>} */
  const ready = new Promise((resolve, reject) => {
    worker.addEventListener("message", ({ data }) => {
      if (data.ready) {
        resolve();
      }
      const asked = waiting.get(data.id);
      waiting.delete(data.id);
      if (data.failure) {
        (asked ? asked.reject : reject)(new Error(data.failure));
      } else if (asked) {
        asked.resolve(JSON.parse(data.answer));
      }
    });
    worker.addEventListener("error", () => reject(new Error("the worker does not start")));
  });
  ready.catch(() => {}); // whoever asks is told

  if (packed) {
    const unpacking = new /** @type {any} */ (globalThis).DecompressionStream("gzip");
    new Response(new Blob([bytes(packed)]).stream().pipeThrough(unpacking)).arrayBuffer()
      .then((program) => worker.postMessage({ program }, [program]));
  } else {
    worker.postMessage({ program: new URL("verifier.wasm", location.href).href });
  }

  /**
   * Judges a file.
   * @param {string} name
   * @param {Uint8Array} content
   * @param {Uint8Array | null} trusted a trust bundle
   * @param {Beside} beside
   * @returns {Promise<Answer>}
   */
  const judge = async (name, content, trusted, beside) => {
    await ready;
    return new Promise((resolve, reject) => {
      waiting.set(++last, { resolve, reject });
      worker.postMessage({ id: last, name, content, trust: trusted, ...beside });
    });
  };
  return { judge, bytes, trust: trust ? bytes(trust) : null };
})();
