/**
 * Faults that can be enabled to test that a verifier detects them. A quote fault lasts as long as the process. A
 * collateral fault can be enabled and disabled while the PCCS is running.
 *
 * `@phala/dcap-qvl` detects `debug`, `foreign-root`, `bad-signature`, `tcb-revoked`, `pck-revoked` and expired
 * documents. The library's caller has to compare the report data, replay the event log with its digests, and check the
 * TCB status. No fault is needed to get a quote over unwanted data, because the agent signs whatever it is given.
 */

const quoteFaults = {
  "wrong-report-data": "quotes hold the complement of the report data that was asked for",
  debug: "quotes come from a trust domain that its host may debug",
  "service-td": "quotes come from a trust domain that is bound to a service TD",
  "replayed-quote": "each instance returns its first quote for every request",
  "wrong-event-log": "a quote's log has one false event, so its replay fails",
  "foreign-root": "quotes are signed under the root of another seed",
  "bad-signature": "one bit of a quote's signature is wrong",
} as const;

const collateralFaults = {
  "out-of-date": "the platform lacks updates: status OutOfDate, with an advisory",
  "tcb-revoked": "the platform's TCB level is revoked: status Revoked",
  "pck-revoked": "the platform CA's revocation list includes the device's certificate",
  "expired-collateral": "TCB info, enclave identity and revocation lists expired thirty days ago",
  expiring: "TCB info, enclave identity and revocation lists expire within two hours",
  "not-found": "the PCCS has no collateral: status 404",
  unavailable: "the PCCS is overloaded: status 503",
  "early-out-of-date": "with update=early, the platform lacks updates: status OutOfDate",
  "early-revoked": "with update=early, the platform's TCB level is revoked",
  "early-undated": "with update=early, no level has the date of the second pending set",
  "early-ignored": "the PCCS is too old to know update=early, and serves standard collateral",
  "early-not-found": "the PCCS was filled without early collateral: status 404",
} as const;

export type QuoteFault = keyof typeof quoteFaults;
export type CollateralFault = keyof typeof collateralFaults;

export function isQuoteFault(name: string): name is QuoteFault {
  return Object.hasOwn(quoteFaults, name);
}

export function isCollateralFault(name: string): name is CollateralFault {
  return Object.hasOwn(collateralFaults, name);
}

/** The names and meanings of all faults, one per line. */
export function faultHelp(): string {
  return [
    ...formatSection("Quote faults:", quoteFaults),
    "",
    ...formatSection("Faults of the collateral that the PCCS serves:", collateralFaults),
  ].join("\n");
}

export const quoteFaultNames: readonly string[] = Object.keys(quoteFaults);
export const collateralFaultNames: readonly string[] = Object.keys(collateralFaults);

function formatSection(title: string, faults: Readonly<Record<string, string>>): readonly string[] {
  const rows = Object.entries(faults).map(([name, help]) => `  ${name.padEnd(20)}${help}`);
  return [title, ...rows];
}
