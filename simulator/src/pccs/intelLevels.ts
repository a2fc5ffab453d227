/**
 * TCB levels that Intel published for real processor models: the updates that platforms and TDX modules need.
 *
 * The values are Intel's. A test rebuilds the documents from these values, and verifies Intel's own signatures.
 *
 * @see Intel SGX and TDX Provisioning Certification Service API, version 4, "Get TDX TCB Info". Copies came from public
 * repositories: B0C06F000000 from Phala-Network/dcap-qvl, and the other models from tests of programs that verify
 * quotes.
 */

type Level = {
  readonly date: string;
  readonly status: string;
  /** The security advisories that concern this level. */
  readonly advisoryIds?: readonly string[];
};
export type ModuleLevel = Level & { readonly svn: number };
export type PlatformLevel = Level & {
  /** The leading values of the 16 components. The remaining components are 0. */
  readonly sgx: readonly number[];
  readonly tdx: readonly number[];
  readonly pce: number;
};

export type IntelLevels = {
  readonly issueDate: string;
  readonly nextUpdate: string;
  readonly evaluationDataNumber: number;
  /** The levels of each TDX module, keyed by module id. Absent in documents from before Intel introduced module ids. */
  readonly modules?: Readonly<Record<string, readonly ModuleLevel[]>>;
  readonly platform: readonly PlatformLevel[];
};

const advisoriesUntil2022 =
  "00106 00115 00135 00203 00220 00233 00270 00293 00320 00329 00381 00389 00477";

const advisories = (numbers: string): readonly string[] =>
  numbers.split(" ").map((number) => `INTEL-SA-${number}`);

export const intelLevels = {
  "00806F050000": {
    issueDate: "2023-02-13T12:16:46Z",
    nextUpdate: "2023-03-15T12:16:46Z",
    evaluationDataNumber: 14,
    platform: [
      {
        sgx: [5, 5, 13, 2, 3, 1, 0, 3],
        tdx: [3, 0, 5],
        pce: 11,
        date: "2022-11-09",
        status: "UpToDate",
      },
      {
        sgx: [5, 5, 13, 2, 3, 1, 0, 3],
        tdx: [3, 0, 5],
        pce: 5,
        date: "2018-01-04",
        status: "OutOfDate",
        advisoryIds: advisories(advisoriesUntil2022),
      },
    ],
  },
  "20A06F000000": {
    issueDate: "2025-03-11T00:36:15Z",
    nextUpdate: "2025-04-10T00:36:15Z",
    evaluationDataNumber: 17,
    modules: {
      TDX_03: [{ svn: 3, date: "2024-03-13", status: "UpToDate" }],
      TDX_01: [
        { svn: 4, date: "2024-03-13", status: "UpToDate" },
        { svn: 2, date: "2023-08-09", status: "OutOfDate" },
      ],
    },
    platform: [
      {
        sgx: [2, 2, 2, 2, 2, 255, 0, 2],
        tdx: [5, 0, 2],
        pce: 13,
        date: "2024-03-13",
        status: "UpToDate",
      },
      {
        sgx: [2, 2, 2, 2, 2, 255, 0, 2],
        tdx: [5, 0, 2],
        pce: 5,
        date: "2018-01-04",
        status: "OutOfDate",
      },
    ],
  },
  "90C06F000000": {
    issueDate: "2026-01-03T05:16:25Z",
    nextUpdate: "2026-02-02T05:16:25Z",
    evaluationDataNumber: 18,
    modules: {
      TDX_03: [{ svn: 3, date: "2024-11-13", status: "UpToDate" }],
      TDX_01: [
        { svn: 6, date: "2024-11-13", status: "UpToDate" },
        { svn: 4, date: "2024-03-13", status: "OutOfDate", advisoryIds: advisories("01036 01099") },
        { svn: 2, date: "2023-08-09", status: "OutOfDate", advisoryIds: advisories("01036 01099") },
      ],
    },
    platform: [
      {
        sgx: [3, 3, 2, 2, 4, 1, 0, 5],
        tdx: [5, 0, 3],
        pce: 13,
        date: "2024-11-13",
        status: "UpToDate",
      },
      {
        sgx: [2, 2, 2, 2, 3, 1, 0, 5],
        tdx: [5, 0, 2],
        pce: 13,
        date: "2024-03-13",
        status: "OutOfDate",
        advisoryIds: advisories("01036 01079 01099 01103 01111"),
      },
      {
        sgx: [2, 2, 2, 2, 3, 1, 0, 5],
        tdx: [5, 0, 2],
        pce: 5,
        date: "2018-01-04",
        status: "OutOfDate",
        advisoryIds: advisories(`${advisoriesUntil2022} 00837 01036 01079 01099 01103 01111`),
      },
    ],
  },
  B0C06F000000: {
    issueDate: "2025-03-13T07:30:24Z",
    nextUpdate: "2025-04-12T07:30:24Z",
    evaluationDataNumber: 17,
    modules: {
      TDX_03: [{ svn: 3, date: "2024-03-13", status: "UpToDate" }],
      TDX_01: [
        { svn: 4, date: "2024-03-13", status: "UpToDate" },
        { svn: 2, date: "2023-08-09", status: "OutOfDate" },
      ],
    },
    platform: [
      {
        sgx: [2, 2, 2, 2, 3, 1, 0, 5],
        tdx: [5, 0, 2],
        pce: 11,
        date: "2024-03-13",
        status: "UpToDate",
      },
      {
        sgx: [2, 2, 2, 2, 3, 1, 0, 5],
        tdx: [5, 0, 2],
        pce: 5,
        date: "2018-01-04",
        status: "OutOfDate",
        advisoryIds: advisories(`${advisoriesUntil2022} 00837`),
      },
    ],
  },
} as const satisfies Readonly<Record<string, IntelLevels>>;

export type IntelModel = keyof typeof intelLevels;
export const intelModels = Object.keys(intelLevels) as readonly IntelModel[];
/** With this model's levels, published verifiers accept the simulated devices. */
export const defaultModel: IntelModel = "B0C06F000000";
