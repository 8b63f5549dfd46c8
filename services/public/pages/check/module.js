"use strict";
// Downloads an approved module from the page's server. The verifier checks the module's digest.

var lacre = lacre || {};

/** @typedef {{module?: Uint8Array, problem?: "moduleWithheld" | "moduleFailed"}} ModuleDownload */

/**
 * Returns a module, or the text key of the reason why there is none. It never rejects.
 * @param {string} digest
 * @returns {Promise<ModuleDownload>}
 */
lacre.fetchModule = async (digest) => {
  const maxBytes = 64 << 10; // the sandbox profile's bound
  const timeoutMillis = 15000;
  const request = new AbortController();
  const timer = setTimeout(() => request.abort(), timeoutMillis);
  try {
    const response = await fetch(lacre.root + "api/modules/" + digest, { signal: request.signal });
    if (!response.ok || !response.body) {
      return { problem: response.status === 403 ? "moduleWithheld" : "moduleFailed" };
    }
    const reader = response.body.getReader();
    const buffer = new Uint8Array(maxBytes);
    let length = 0;
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      buffer.set(part.value, length); // throws beyond maxBytes
      length += part.value.length;
    }
    return { module: buffer.slice(0, length) };
  } catch {
    return { problem: "moduleFailed" };
  } finally {
    clearTimeout(timer);
    request.abort();
  }
};
