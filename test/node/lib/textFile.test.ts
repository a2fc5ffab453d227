import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readCertificate } from "../../../node/src/config/values.ts";
import {
  extractPem,
  linesIn,
  parseJsonText,
  readEnvironmentText,
  readText,
  readTextIfExists,
} from "../../../node/src/lib/textFile.ts";
import { readRoot } from "../../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../../node/src/tee/quote/intelRoot.ts";
import { temporaryFolder } from "../../support/folders.ts";

function writeTempFile(content: string | Uint8Array): string {
  const file = join(temporaryFolder(), "brought");
  writeFileSync(file, content);
  return file;
}

const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, "utf16le");
const encodings: readonly (readonly [string, (text: string) => Buffer])[] = [
  ["UTF-8", (text) => Buffer.from(text)],
  ["a byte-order mark", (text) => Buffer.from(`\ufeff${text}`)],
  ["Windows' line ends", (text) => Buffer.from(text.replaceAll("\n", "\r\n"))],
  ["carriage returns", (text) => Buffer.from(text.replaceAll("\n", "\r"))],
  ["PowerShell's UTF-16", (text) => utf16(text.replaceAll("\n", "\r\n"))],
  ["big-endian UTF-16", (text) => utf16(text).swap16()],
];
const certificate = new X509Certificate(intelRoot);
const pem = certificate.toString();

test.each(encodings)(
  "a file with %s reads as the same text, lines and certificate",
  async (_, save) => {
    const text = "grüß 😀\n\ndich\n\n";
    expect(readText(writeTempFile(save(text)))).toBe(text);
    const byteByByte = [...save(text)].map((byte) => Uint8Array.of(byte));
    for (const chunks of [[save(text)], byteByByte]) {
      const lines = [];
      for await (const line of linesIn(chunks)) lines.push(line);
      expect(lines).toEqual([
        { text: "grüß 😀", number: 1 },
        { text: "dich", number: 3 },
      ]);
    }
    expect(readRoot(save(pem)).x509.raw).toEqual(certificate.raw);
  },
);

test.each([
  [Buffer.from("a\ngrüß", "latin1"), "it has an unsupported encoding at line 2, column 3"],
  [Buffer.from("{}", "utf16le"), "it has zero bytes"],
])("a file in an unsupported encoding is refused with the file's name: %#", (bytes, problem) => {
  const file = writeTempFile(bytes);
  expect(() => readTextIfExists(file)).toThrow(`${file}: ${problem}; expected UTF-8, or UTF-16`);
  expect(readTextIfExists(`${file}.absent`)).toBeNull();
});

test.each([
  ['{\n  "a": 1,\n}', "unexpected `}` at line 3, column 1"],
  ["[1,\n 2,]", "unexpected `]` at line 2, column 4"],
  ['{\n  // why\n  "a": 1}', "unexpected `/` at line 2, column 3"],
  ['{"a": -1.5e3, "\\u00e4": tru}', "unexpected `}` at line 1, column 28"],
  ['{"a": “b”}', "unexpected U+201C at line 1, column 7"],
  ['{"a": "C:\\dir"}', "unexpected `d` at line 1, column 11"],
  ["{}\n{}", "unexpected `{` at line 2, column 1"],
  ['{"a": [1', "it ends early at line 1, column 9"],
])("broken JSON is refused with line and column: %j", (text, problem) => {
  expect(() => parseJsonText(text)).toThrow(`it is not JSON: ${problem}`);
});

test.each([
  ["text around it", `Certificate:\n  Issuer: CN=Müller - CA\n${pem}Regards\n`],
  ["spaces around its lines", pem.replaceAll("\n", " \n  ")],
  ["no line breaks", pem.replaceAll("\n", "")],
  ["escaped line breaks", pem.replaceAll("\n", "\\n")],
])("a certificate with %s is read from files and variables alike", (_, text) => {
  expect(extractPem(Buffer.from(text, "latin1"))).toBe(pem);
  expect(readCertificate(text)).toBe(pem);
});

test("a DER certificate is converted to PEM, and a certificate chain stays complete", () => {
  expect(extractPem(certificate.raw)).toBe(pem);
  expect(extractPem(Buffer.from(`${pem}issuer:\n${pem}`))).toBe(pem + pem);
  expect(readCertificate(pem + pem)).toBeUndefined();
});

test.each([
  [pem + pem.slice(0, 200), "its PEM block 2 is damaged"],
  [pem.replaceAll("CERTIFICATE", "ENCRYPTED PRIVATE KEY"), "its key is encrypted"],
  ["hello", 'it has no line "-----BEGIN …"'],
])("PEM that cannot be used is refused: %#", (text, problem) => {
  expect(() => extractPem(Buffer.from(text))).toThrow(problem);
});

test("an environment file is normalized for hosts, or refused with the line number", () => {
  const saved = utf16("A=1\r\n# B=2\r\n\r\nexport C=x=y\r\n D = ü \r\n");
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
