/**
 * Finds a string that matches a schema's pattern, of about the requested length.
 *
 * The pattern is parsed into a tree, and each node generates one string: an alternation generates its longest
 * alternative, and a repetition repeats as often as fits. Unsupported constructs, such as lookaheads, are skipped, so
 * the result is tested against the pattern at the end.
 */

type PatternNode = {
  /**
   * Returns one matching string.
   * @param times the repeat count for repetitions without an upper bound
   */
  readonly write: (times: number) => string;
};

/** @returns null if no matching string was found */
export function longestMatch(pattern: string, lengthMax: number): string | null {
  const patternRegExp = new RegExp(pattern, "u");
  const { write } = readChoice(createReader(pattern));
  for (let times = lengthMax; times >= 1; times = Math.floor(times / 2)) {
    const text = write(times);
    if (text.length <= lengthMax && patternRegExp.test(text)) return text;
  }
  return [write(0)].find((text) => text.length <= lengthMax && patternRegExp.test(text)) ?? null;
}

type Reader = {
  peek(): string;
  next(): string;
  /** Consumes and returns the text that matches at the current position, or returns null. */
  take(regExp: RegExp): string | null;
};

function createReader(pattern: string): Reader {
  let position = 0;
  return {
    peek: () => pattern[position] ?? "",
    next: () => pattern[position++] ?? "",
    take(regExp) {
      const stickyRegExp = new RegExp(regExp.source, "y");
      stickyRegExp.lastIndex = position;
      const [text = null] = stickyRegExp.exec(pattern) ?? [];
      position += text?.length ?? 0;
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
  const nodes: PatternNode[] = [];
  while (reader.peek() !== "" && reader.peek() !== "|" && reader.peek() !== ")") {
    nodes.push(readRepeated(reader));
  }
  return { write: (times) => nodes.map(({ write }) => write(times)).join("") };
}

function readRepeated(reader: Reader): PatternNode {
  const { write } = readAtom(reader);
  const repetition = reader.take(/[*+?]|\{\d+(?:,\d*)?\}/);
  if (repetition === null) return { write };
  const [, minText = "0", maxText] = /^\{(\d+)(?:,(\d*))?\}$/.exec(repetition) ?? [];
  const exactly = repetition.startsWith("{") && !repetition.includes(",");
  const min = repetition === "+" ? 1 : Number(minText);
  const max = exactly ? min : repetition === "?" ? 1 : Number(maxText || Number.POSITIVE_INFINITY);
  return {
    // Nested repetitions are kept short, because their lengths multiply.
    write: (times) => write(max > 1 ? 1 : times).repeat(Math.max(min, Math.min(max, times))),
  };
}

function readAtom(reader: Reader): PatternNode {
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
  const atom = reader.take(/\[(?:\\.|[^\]\\])*\]|\\x[0-9a-f]{2}|\\.|./s) ?? "";
  const character = samples.find((each) => new RegExp(`^${atom}$`, "u").test(each)) ?? "";
  return { write: () => character };
}

/**
 * Candidate characters for a character class: a letter or digit if possible, and otherwise any printable ASCII
 * character.
 */
const samples = [
  "a",
  "1",
  "A",
  ...Array.from({ length: 95 }, (_, at) => String.fromCharCode(at + 32)),
];
