/** JSON of the maximum length that costs more to read than to send, whatever its reader expects. */
import { levelsMax } from "../../../node/src/http/message/parse.ts";

export type HostileText = { readonly shape: string; readonly make: () => string };

/** @param known fields that the reader knows: it may never look at others */
export function hostileTexts(known: readonly string[], bytesMax: number): readonly HostileText[] {
  const names = known.length === 0 ? ["unknown"] : known;
  const share = Math.floor(bytesMax / names.length) - 64;
  const fillAllFields = (value: string): string => {
    return `{${names.map((name) => `${JSON.stringify(name)}:${value}`).join(",")}}`;
  };
  // Two levels are around it.
  const levels = levelsMax - 2;
  const deep = `${"[".repeat(levels)}${"]".repeat(levels)}`;
  const values: readonly (readonly [shape: string, make: () => string])[] = [
    ["lists as deep as allowed", () => repeatAsList(deep, share)],
    ["objects", () => repeatAsList("{}", share)],
    ["one number", () => "1".repeat(share)],
    ["numbers", () => repeatAsList("0", share)],
    ["one text", () => `"${"a".repeat(share - 2)}"`],
    ["escaped characters", () => `"${String.raw`\u0001`.repeat((share - 2) / 6)}"`],
    ["lists deeper than allowed", () => "[".repeat(share / 2) + "]".repeat(share / 2)],
  ];
  return [
    ...values.map(([shape, make]) => ({ shape, make: () => fillAllFields(make()) })),
    { shape: "unknown fields", make: () => fields(bytesMax) },
  ];
}

function repeatAsList(element: string, bytesMax: number): string {
  return `[${`${element},`.repeat((bytesMax - 2) / (element.length + 1) - 1)}${element}]`;
}

function fields(bytesMax: number): string {
  const each = Array.from({ length: bytesMax / 12 }, (_, at) => `"a${at}":0`.padEnd(11));
  return `{${each.join(",")}}`;
}
