/** The rules for root's password, wherever it is typed or stored. */
import { lengthMax } from "../../node/src/http/etcd/passwords.ts";

const lengthMin = 12;
const rootLengthMax = lengthMax - "root".length;
const invisibleCharacter = /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}]/u;

/** Drops the blank lines around a file's secret, and the blanks after it, which an editor does not show. */
export function withoutBlankLines(text: string): string {
  return text.replace(/^\s*\n/, "").trimEnd();
}

/** Refuses input whose hash would not be that of the password which the user has in mind. */
export function findPasswordProblem(password: string): string | null {
  if (invisibleCharacter.test(password.trim().replaceAll("\n", "")))
    return "the password has an invisible character: expected only visible ones and spaces, in UTF-8";
  if (password.includes("\n")) return "the input has several lines: expected only the password";
  if (password.length < lengthMin) return `expected a password of at least ${lengthMin} characters`;
  if (password.length > rootLengthMax)
    return `nobody could sign in with so long a password: expected at most ${rootLengthMax} characters`;
  if (password !== password.trim())
    return "the password begins or ends with a blank: expected none there";
  if (password.startsWith("scrypt:")) return "that is a hash already: expected the password itself";
  return null;
}
