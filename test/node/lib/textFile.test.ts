import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  linesIn,
  parseJsonText,
  readEnvironmentText,
  readText,
  readTextIfExists,
} from "../../../node/src/lib/textFile.ts";
import { temporaryFolder } from "../../support/folders.ts";

function writeTempFile(content: string | Uint8Array): string {
  const file = join(temporaryFolder(), "brought");
  writeFileSync(file, content);
  return file;
}

const styles: readonly (readonly [string, (text: string) => Buffer])[] = [
  ["UTF-8", (text) => Buffer.from(text)],
  ["a byte-order mark", (text) => Buffer.from(`\ufeff${text}`)],
  ["Windows' line ends", (text) => Buffer.from(text.replaceAll("\n", "\r\n"))],
  ["carriage returns", (text) => Buffer.from(text.replaceAll("\n", "\r"))],
];

test.each(styles)("a file with %s reads as the same text and lines", async (_, save) => {
  const text = "grüß 😀\n\ndich\n\n";
  expect(readText(writeTempFile(save(text)))).toBe(text);
  const byteByByte = [...save(text)].map((byte) => Uint8Array.of(byte));
  for (const chunks of [[save(text)], byteByByte]) {
    expect(await Array.fromAsync(linesIn(chunks))).toEqual([
      { text: "grüß 😀", number: 1 },
      { text: "dich", number: 3 },
    ]);
  }
});

test.each([
  ["Latin-1", Buffer.from("a\ngrüß", "latin1")],
  ["UTF-16", Buffer.from("\ufeff{}", "utf16le")],
  ["big-endian UTF-16", Buffer.from("\ufeff{}", "utf16le").swap16()],
  ["a cut character", Buffer.from("a😀").subarray(0, -1)],
])("a file with %s is refused with its name", async (_, bytes) => {
  const file = writeTempFile(bytes);
  expect(() => readTextIfExists(file)).toThrow(`${file}: it is not UTF-8 text; save it as UTF-8`);
  await expect(Array.fromAsync(linesIn([bytes]))).rejects.toThrow("save it as UTF-8");
  expect(readTextIfExists(`${file}.absent`)).toBeNull();
});

test.each(["A=1", "# A\nB=1\n"])(
  "%j in UTF-16 without a mark is not an environment file",
  (text) => {
    for (const bytes of [Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()])
      expect(() => readEnvironmentText(writeTempFile(bytes))).toThrow("NAME=value, in UTF-8");
  },
);

test.each(['{"key": secret}', "secret", "{\0}\0"])("broken JSON is not quoted: %j", (text) => {
  expect(() => parseJsonText(text)).toThrow(/^it is not JSON in UTF-8$/);
});

test("an environment file is normalized for hosts, or refused with the line number", () => {
  const saved = "\ufeffA=1\r\n# B=2\r\n\r\nexport C=x=y\r\n D = ü \r\n";
  expect(readEnvironmentText(writeTempFile(saved))).toBe("A=1\n# B=2\n\nC=x=y\nD=ü\n");
  expect(readEnvironmentText(writeTempFile(`A="1"\nB=''\nC='a #b'`))).toBe("A=1\nB=\nC='a #b'");
  expect(() => readEnvironmentText(writeTempFile("A=1\nA=2"))).toThrow("A has another value");
  expect(() => readEnvironmentText(writeTempFile("\n".repeat(2 ** 20 + 1)))).toThrow("too large");
  expect(() => readEnvironmentText(writeTempFile("A=1 # one"))).toThrow(
    "line 1: expected a comment on",
  );
  const file = writeTempFile("A=1\nB: 2\n");
  expect(() => readEnvironmentText(file)).toThrow(`${file}: line 2: expected NAME=value`);
});
