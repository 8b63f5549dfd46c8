"use strict";
// Helpers that build DOM elements and call the page's own server. No function here accepts HTML.

var lacre = lacre || {};

/** @typedef {Node | string | number | null | undefined | false} Child */
/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => void)>} Attributes */

/** The site's root URL, including any path prefix of a reverse proxy. Empty in the single-file page. */
lacre.root = (() => {
  const script = document.currentScript;
  return script instanceof HTMLScriptElement && script.src ? new URL("..", script.src).href : "";
})();

/**
 * Creates an element. Strings become text nodes. An attribute that is null, undefined or false is omitted, and a
 * function becomes an event listener: {click: () => ...}.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes | null} [attributes]
 * @param {...(Child | Child[])} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
lacre.el = (tag, attributes, ...children) => lacre.fill(document.createElement(tag), attributes, children);

/**
 * Creates an SVG element, like lacre.el.
 * @template {keyof SVGElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes | null} [attributes]
 * @param {...(Child | Child[])} children
 * @returns {SVGElementTagNameMap[Tag]}
 */
lacre.svg = (tag, attributes, ...children) =>
  lacre.fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes | null | undefined} attributes
 * @param {(Child | Child[])[]} children
 * @returns {E}
 */
lacre.fill = (element, attributes, children) => {
  for (const [name, value] of Object.entries(attributes || {})) {
    if (typeof value === "function") {
      element.addEventListener(name, value);
    } else if (value !== null && value !== undefined && value !== false) {
      element.setAttribute(name, value === true ? "" : String(value));
    }
  }
  for (const child of children.flat()) {
    if (child !== null && child !== undefined && child !== false) {
      element.append(typeof child === "number" ? String(child) : child);
    }
  }
  return element;
};

/**
 * Replaces invisible and bidirectional control characters with their code points, such as [U+202E].
 * @param {string} text
 * @returns {string}
 */
lacre.plain = (text) => text.replace(
  /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff]/g,
  (mark) => "[U+" + mark.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0") + "]");

/**
 * Returns an element for untrusted text from the ledger, such as a site's name. The text cannot change the direction
 * of the surrounding text, and it wraps if it is too long.
 * @param {string} text
 * @returns {HTMLElement}
 */
lacre.said = (text) => lacre.el("bdi", { class: "said" }, lacre.plain(text));

/**
 * Returns a short status label. It has a symbol, so that it does not depend on colour.
 * @param {"good" | "doubt" | "bad"} state
 * @param {Child} text
 * @returns {HTMLElement}
 */
lacre.badge = (state, text) => lacre.el("span", { class: "badge " + state },
  lacre.el("span", { "aria-hidden": "true" }, { good: "✓", doubt: "!", bad: "✗" }[state] + " "), text);

/** A failed request. Its message is in the reader's language. */
lacre.Refusal = class Refusal extends Error {
  /**
   * @param {string} message
   * @param {string} reason as in docs/reference/errors.md; "" when the server did not answer
   * @param {string} detail the server's explanation, in English; may be ""
   */
  constructor(message, reason, detail) {
    super(message);
    this.name = "Refusal";
    this.reason = reason;
    this.detail = detail;
  }
};

/**
 * Requests a path such as "/api/ledger" from this server. With a body, the request is a POST. Use a body for data that
 * must stay out of access logs, such as a notice code.
 * @param {string} path
 * @param {unknown} [body]
 * @returns {Promise<any>} the JSON; it rejects with a lacre.Refusal
 */
lacre.get = async (path, body) => {
  const answer = await lacre.fetch(path, body);
  try {
    return await answer.json();
  } catch {
    throw new lacre.Refusal(lacre.sharedWords("unreadable"), "", "");
  }
};

/**
 * Like lacre.get, for a response that is not JSON.
 * @param {string} path
 * @param {unknown} [body]
 * @returns {Promise<Response>}
 */
lacre.fetch = async (path, body) => {
  /** @type {RequestInit} */
  const request = body === undefined ? {} : {
    method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body),
  };
  let answer;
  try {
    answer = await fetch(lacre.root + path.replace(/^\//, ""), request);
  } catch {
    throw new lacre.Refusal(lacre.sharedWords("unreachable"), "", "");
  }
  lacre.noteDate(answer.headers);
  if (answer.ok) {
    return answer;
  }
  const said = await answer.json().catch(() => ({}));
  const reason = String(said.reason || "");
  const known = lacre.refusals[reason];
  throw new lacre.Refusal(lacre.sharedWords(known || (answer.status < 500 ? "refused" : "unavailable")),
    reason, String(said.detail || ""));
};
