// Calls a module's original bytes on Node's engine, as in "Calls" in docs/formats.md but without fuel.
// recompute_test.go appends the calls to this script.

/** @param {string} base64 */
const bytesOf = (base64) => Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));

/**
 * @param {{module: string, input: string}} request
 * @returns {{outcome: string, result: string}}
 */
function call(request) {
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(bytesOf(request.module)));
  const { buffer } = /** @type {WebAssembly.Memory} */ (exports.memory);
  /** @type {(name: string, argument?: number) => number} */
  const invoke = (name, argument) => /** @type {Function} */ (exports[name])(argument) >>> 0;
  /** @param {string} outcome */
  const failed = (outcome) => ({ outcome, result: btoa("\x64\0\0\0\0\0\0\0") });

  const input = bytesOf(request.input);
  if (input.length > invoke("input_cap")) return failed("input_too_large");
  new Uint8Array(buffer).set(input, invoke("input_ptr"));
  let length;
  try {
    length = invoke("measure", input.length);
  } catch (error) {
    if (error instanceof WebAssembly.RuntimeError) return failed("trapped");
    throw error;
  }
  const output = new DataView(buffer, invoke("output_ptr"), invoke("output_cap"));
  if (length > output.byteLength || output.getUint32(0, true) > 99 || length !== 8 + 8 * output.getUint32(4, true)) {
    return failed("malformed_output");
  }
  const result = btoa(String.fromCharCode(...new Uint8Array(buffer, output.byteOffset, length)));
  return { outcome: "completed", result };
}
