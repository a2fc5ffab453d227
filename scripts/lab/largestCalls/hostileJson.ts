/** JSON documents of the maximum length that cost more to parse than to send, whatever schema the receiver expects. */
import { levelsMax } from "../../../node/src/http/message/parse.ts";

export type HostileText = { readonly shape: string; readonly make: () => string };

/** @param knownFields the fields that the receiver expects; it may ignore all other fields */
export function hostileTexts(
  knownFields: readonly string[],
  bytesMax: number,
): readonly HostileText[] {
  const names = knownFields.length === 0 ? ["unknown"] : knownFields;
  const bytesPerField = Math.floor(bytesMax / names.length) - 64;
  const fillAllFields = (value: string): string => {
    return `{${names.map((name) => `${JSON.stringify(name)}:${value}`).join(",")}}`;
  };
  // The value is nested in two more levels: the object and a list.
  const levels = levelsMax - 2;
  const deepList = `${"[".repeat(levels)}${"]".repeat(levels)}`;
  const values: readonly (readonly [shape: string, make: () => string])[] = [
    ["lists as deep as allowed", () => repeatAsList(deepList, bytesPerField)],
    ["objects", () => repeatAsList("{}", bytesPerField)],
    ["one number", () => "1".repeat(bytesPerField)],
    ["numbers", () => repeatAsList("0", bytesPerField)],
    ["one text", () => `"${"a".repeat(bytesPerField - 2)}"`],
    ["escaped characters", () => `"${String.raw`\u0001`.repeat((bytesPerField - 2) / 6)}"`],
    [
      "lists deeper than allowed",
      () => "[".repeat(bytesPerField / 2) + "]".repeat(bytesPerField / 2),
    ],
  ];
  return [
    ...values.map(([shape, make]) => ({ shape, make: () => fillAllFields(make()) })),
    { shape: "unknown fields", make: () => makeUnknownFields(bytesMax) },
  ];
}

function repeatAsList(element: string, bytesMax: number): string {
  return `[${`${element},`.repeat((bytesMax - 2) / (element.length + 1) - 1)}${element}]`;
}

function makeUnknownFields(bytesMax: number): string {
  const members = Array.from({ length: bytesMax / 12 }, (_, index) => `"a${index}":0`.padEnd(11));
  return `{${members.join(",")}}`;
}
