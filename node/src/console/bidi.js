/** Shows the characters that control the direction of text as escapes, so that no key, value or name can pass for another. */

const controls = /\p{Bidi_Control}/gu;
/** The escapes of those characters, and of the backslash. */
const escapes = /\\u(061c|200[ef]|202[a-e]|206[6-9]|005c)/g;

/** @param {string} text */
export const escapeBidi = (text) =>
  text.replace(controls, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** @param {string} text */
export const hasBidi = (text) => text.search(controls) >= 0;

/**
 * Like `escapeBidi`, but reversible: where the text already looks like an escape, its backslash is escaped too.
 *
 * @param {string} text
 */
export const toEditable = (text) => escapeBidi(text.replace(escapes, "\\u005cu$1"));

/** @param {string} text */
export const fromEditable = (text) =>
  text.replace(escapes, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
