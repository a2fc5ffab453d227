/**
 * Encodes several read-only calls as one `eth_call` without a recipient. Its data is a small program followed by the
 * calls, so it needs no contract on the chain.
 *
 * Each call is a word with its length (12 bytes) and recipient (20 bytes), and then its data. Each result is a word
 * with twice its length, plus 1 for success, and then its data.
 */

/** Both fields are 0x-hex. */
export type ViewCall = { readonly to: string; readonly data: string };
export type ViewResult = { readonly isSuccess: boolean; readonly data: string };

/** `next` is the position of the next call in the code, and `end` is the end of the results in memory. */
const program = [
  "0x6000604b", // end = 0; next = the program's length
  "5b6020818339602001", // loop: codecopy(end, next, 32); next += 32
  "81518060a01c", // word = mload(end); length = word >> 160
  "80838539", // codecopy(end, next, length)
  "600060008286855afa", // success = staticcall(gas, word, end, length, 0, 0)
  "3d60011b178452", // mstore(end, returndatasize << 1 | success)
  "90500190602001", // next += length; end += 32
  "3d6000823e3d0190", // returndatacopy(end, 0, returndatasize); end += returndatasize
  "803811600457", // if (codesize > next) goto loop
  // Returned data counts as a contract's code, which EIP-170 limits. The data of a revert has no limit.
  "5060008161600010604857f3", // if (end <= 24576) return(0, end)
  "5bfd00", // revert(0, end)
].join("");

/** @param calls at least one */
export function encodeCalls(calls: readonly ViewCall[]): string {
  const encoded = calls.map(({ to, data }) => {
    const length = (data.length / 2 - 1).toString(16).padStart(24, "0");
    return length + to.slice(2) + data.slice(2);
  });
  return program + encoded.join("");
}

/** @returns null unless `data` comes from `encodeCalls` */
export function decodeCalls(data: string): readonly ViewCall[] | null {
  if (!data.startsWith(program)) return null;
  const calls: ViewCall[] = [];
  for (let start = program.length; start < data.length;) {
    const end = start + 64 + 2 * Number.parseInt(data.slice(start, start + 24), 16);
    const to = `0x${data.slice(start + 24, start + 64)}`;
    calls.push({ to, data: `0x${data.slice(start + 64, end)}` });
    start = end;
  }
  return calls;
}

export function encodeResults(results: readonly ViewResult[]): string {
  const encoded = results.map(({ isSuccess, data }) => {
    const word = data.length - 2 + Number(isSuccess);
    return word.toString(16).padStart(64, "0") + data.slice(2);
  });
  return `0x${encoded.join("")}`;
}

/** @returns null unless the response has exactly `count` results */
export function decodeResults(response: unknown, count: number): readonly ViewResult[] | null {
  if (typeof response !== "string" || !/^0x[0-9a-f]*$/.test(response)) return null;
  const results: ViewResult[] = [];
  let start = 2;
  while (results.length < count && start < response.length) {
    const word = Number.parseInt(response.slice(start, start + 64), 16);
    const end = start + 64 + word - (word % 2);
    results.push({ isSuccess: word % 2 === 1, data: `0x${response.slice(start + 64, end)}` });
    start = end;
  }
  return results.length === count && start === response.length ? results : null;
}
