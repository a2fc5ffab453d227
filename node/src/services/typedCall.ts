/** The data that an address signs for a call. It needs no package and no Node.js: clients use it too. */

/** The cluster for which a signature is valid. */
export type Domain = {
  readonly chainId: number;
  /** The membership contract. `GET /status` returns both, as `chain.id` and `chain.contract`. */
  readonly contract: string;
};

export type TypedCall = {
  /** Method and path as they are sent, such as "POST /api/v1/jobs/j7/claim". */
  readonly route: string;
  /** The body as it is sent. `by`, `nonce` and `signature` are not signed. */
  readonly body: unknown;
  /** Must be higher than the address's last nonce. The current time in milliseconds works. */
  readonly nonce: number;
};

/** EIP-712 data for viem's `signTypedData`. For a wallet's `eth_signTypedData_v4`, pass it through `JSON.stringify`. */
export function typedCall({ chainId, contract }: Domain, { route, body, nonce }: TypedCall) {
  const verifyingContract = contract as `0x${string}`;
  const data = {
    domain: { name: "dstack-cluster", version: "1", chainId, verifyingContract },
    types: { Call: call },
    primaryType: "Call",
    message: { route, body: sortedJson(unsigned(body)), nonce: BigInt(nonce) },
  } as const;
  // A wallet needs the domain's type, which libraries add themselves. JSON has no bigint.
  const toJSON = (): object => ({
    ...data,
    types: { EIP712Domain: domainFields, ...data.types },
    message: { ...data.message, nonce },
  });
  return Object.defineProperty(data, "toJSON", { value: toJSON });
}

const domainFields = [
  { name: "name", type: "string" },
  { name: "version", type: "string" },
  { name: "chainId", type: "uint256" },
  { name: "verifyingContract", type: "address" },
];

const call = [
  { name: "route", type: "string" },
  { name: "body", type: "string" },
  { name: "nonce", type: "uint256" },
] as const;

/** The body without the signer's fields. Signatures and jobs' hashes cover this. */
export function unsigned(body: unknown): unknown {
  type SignatureFields = {
    readonly by?: unknown;
    readonly nonce?: unknown;
    readonly signature?: unknown;
  };
  const {
    by: _by,
    nonce: _nonce,
    signature: _signature,
    ...rest
  } = (body ?? {}) as SignatureFields;
  return rest;
}

/** Canonical JSON: keys sorted at every level, no spaces. @see RFC 8785 */
export function sortedJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map((item) => sortedJson(item ?? null)).join()}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  // An object with sorted keys would not do, because keys that look like numbers always come first.
  const names = Object.keys(value).sort();
  const fields: string[] = [];
  for (const name of names) {
    const field = (value as Readonly<Record<string, unknown>>)[name];
    if (field !== undefined) fields.push(`${JSON.stringify(name)}:${sortedJson(field)}`);
  }
  return `{${fields.join()}}`;
}
