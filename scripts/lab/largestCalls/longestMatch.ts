/**
 * Finds a text that matches a schema's pattern, of about the requested length.
 *
 * The pattern is read as a tree, and each part of it gives one text: a choice gives its longest one, a repetition as
 * many as there is room for. Parts that do not fit into such a tree, such as lookaheads, are skipped, so the result is
 * checked in the end.
 */

type PatternNode = {
  /** Returns one matching text. @param times for repetitions without an upper bound */
  readonly write: (times: number) => string;
};

/** @returns null if this finds none */
export function longestMatch(pattern: string, lengthMax: number): string | null {
  const whole = new RegExp(pattern, "u");
  const { write } = readChoice(createReader(pattern));
  for (let times = lengthMax; times >= 1; times = Math.floor(times / 2)) {
    const text = write(times);
    if (text.length <= lengthMax && whole.test(text)) return text;
  }
  return [write(0)].find((text) => text.length <= lengthMax && whole.test(text)) ?? null;
}

type Reader = {
  peek(): string;
  next(): string;
  /** Takes the text here that matches, if any does. */
  take(what: RegExp): string | null;
};

function createReader(pattern: string): Reader {
  let at = 0;
  return {
    peek: () => pattern[at] ?? "",
    next: () => pattern[at++] ?? "",
    take(what) {
      const found = new RegExp(what.source, "y");
      found.lastIndex = at;
      const [text = null] = found.exec(pattern) ?? [];
      at += text?.length ?? 0;
      return text;
    },
  };
}

function readChoice(reader: Reader): PatternNode {
  const choices = [readSequence(reader)];
  while (reader.take(/\|/) !== null) choices.push(readSequence(reader));
  return {
    write: (times) =>
      choices
        .map(({ write }) => write(times))
        .reduce((longest, text) => (text.length > longest.length ? text : longest)),
  };
}

function readSequence(reader: Reader): PatternNode {
  const parts: PatternNode[] = [];
  while (reader.peek() !== "" && reader.peek() !== "|" && reader.peek() !== ")") {
    parts.push(readRepeated(reader));
  }
  return { write: (times) => parts.map(({ write }) => write(times)).join("") };
}

function readRepeated(reader: Reader): PatternNode {
  const { write } = readOne(reader);
  const repetition = reader.take(/[*+?]|\{\d+(?:,\d*)?\}/);
  if (repetition === null) return { write };
  const [, least = "0", most] = /^\{(\d+)(?:,(\d*))?\}$/.exec(repetition) ?? [];
  const exactly = repetition.startsWith("{") && !repetition.includes(",");
  const min = repetition === "+" ? 1 : Number(least);
  const max = exactly ? min : repetition === "?" ? 1 : Number(most || Number.POSITIVE_INFINITY);
  return {
    // Repetitions within another are short: their product would be too long.
    write: (times) => write(max > 1 ? 1 : times).repeat(Math.max(min, Math.min(max, times))),
  };
}

function readOne(reader: Reader): PatternNode {
  if (reader.take(/[\^$]/) !== null) return { write: () => "" };
  if (reader.take(/\((?:\?[=!]|\?<[=!])/) !== null) {
    readChoice(reader);
    reader.next();
    return { write: () => "" };
  }
  if (reader.take(/\((?:\?:)?/) !== null) {
    const inner = readChoice(reader);
    reader.next();
    return inner;
  }
  const one = reader.take(/\[(?:\\.|[^\]\\])*\]|\\x[0-9a-f]{2}|\\.|./s) ?? "";
  const character = samples.find((each) => new RegExp(`^${one}$`, "u").test(each)) ?? "";
  return { write: () => character };
}

/** Letters first, then other characters that occur in patterns. */
const samples = [
  "a",
  "1",
  "A",
  ...Array.from({ length: 95 }, (_, at) => String.fromCharCode(at + 32)),
];
