/**
 * Loads dcap-qvl, and keeps it from parsing the same bytes again and again.
 *
 * The library parses each certificate and revocation list anew for each check, and encodes it again to make sure that it
 * is canonical. That is nine tenths of its time, and the quotes of one cluster share almost all of these documents. The
 * library has no option for a cache. So for the duration of one synchronous verification, the two functions of its ASN.1
 * parser are replaced by versions that remember their results. No verdict is cached: every signature, date and revocation
 * is checked each time.
 *
 * Safety assumes: the library does not change a parsed document. A test checks that, but read the library's
 * changes before an upgrade.
 */
import { createRequire } from "node:module";
import type { Collateral } from "@phala/dcap-qvl";

/** @param root DER @throws Error with the library's reason for refusing the quote */
export type Verify = (
  root: Buffer,
  quote: Buffer,
  collateral: Collateral,
  atSeconds: number,
) => void;

/** The parts of `@peculiar/asn1-schema` that the library calls. */
type Asn1 = {
  readonly AsnParser: { parse(data: unknown, schema: unknown): object };
  readonly AsnSerializer: { serialize(parsed: object): ArrayBuffer };
};

/** For each kind of document. A cluster has one certificate for each machine, and a few that all share. */
const documentsMax = 64;
/** By schema, and then by the document's exact bytes. */
const parsedDocuments = new Map<unknown, Map<string, object>>();
const encodings = new WeakMap<object, ArrayBuffer>();

export function loadVerifier(): Verify {
  const require = createRequire(import.meta.url);
  const { QuoteVerifier }: typeof import("@phala/dcap-qvl") = require("@phala/dcap-qvl");
  // Resolved from the library, to get the copy that it uses.
  const asn1: Asn1 = createRequire(require.resolve("@phala/dcap-qvl"))("@peculiar/asn1-schema");
  return (root, quote, collateral, atSeconds) =>
    withCachedParsing(asn1, () => {
      QuoteVerifier.newWithRootCa(root).verify(quote, collateral, atSeconds);
    });
}

/** Restores the parser afterwards, because its other users in this process may change what they parse. */
function withCachedParsing({ AsnParser, AsnSerializer }: Asn1, run: () => void): void {
  const [parse, serialize] = [AsnParser.parse, AsnSerializer.serialize];
  AsnParser.parse = (data, schema) => {
    if (!(data instanceof Uint8Array)) return parse.call(AsnParser, data, schema);
    // Parse a copy, because a parsed document may share memory with its input.
    return findOrParse(schema, data, () => parse.call(AsnParser, Uint8Array.from(data), schema));
  };
  AsnSerializer.serialize = (parsed) => {
    const encoded = encodings.get(parsed) ?? serialize.call(AsnSerializer, parsed);
    encodings.set(parsed, encoded);
    return encoded.slice(0);
  };
  try {
    run();
  } finally {
    [AsnParser.parse, AsnSerializer.serialize] = [parse, serialize];
  }
}

function findOrParse(schema: unknown, der: Uint8Array, parse: () => object): object {
  const documents = parsedDocuments.get(schema) ?? new Map<string, object>();
  parsedDocuments.set(schema, documents);
  const key = Buffer.from(der).toString("base64");
  const parsed = documents.get(key) ?? parse();
  if (documents.size === documentsMax && !documents.has(key)) documents.clear();
  documents.set(key, parsed);
  return parsed;
}
