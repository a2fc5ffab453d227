/** The facts of an audit, for the tests of what is concluded from them. */
import { productionImages } from "../../../../scripts/release/osImages.ts";
import type {
  ContractFacts,
  Facts,
  FileFacts,
  MeasuredMember,
  Settings,
} from "../../../../scripts/verify/audit/facts.ts";

const [{ hash: osImageHash }] = productionImages;
export const timelock = { kind: "timelock", address: "0x71", delaySeconds: 172_800 } as const;
export const currentRoot = { address: "0xa1", standing: "current" } as const;

export type Changes = Partial<Pick<Facts, "arePermissionsOn" | "otherMembers" | "files">> & {
  readonly contract?: Partial<ContractFacts>;
  readonly file?: Partial<FileFacts>;
  readonly settings?: Partial<Settings>;
  readonly lastMember?: Partial<MeasuredMember>;
};

/** A cluster without a weakness, apart from the changes. */
export function createFacts({ contract, file, settings, lastMember, ...rest }: Changes): Facts {
  const members = [1, 2, 3].map(
    (number): MeasuredMember => ({
      name: `node${number}`,
      endpoint: `https://node${number}.example`,
      composeHash: "0xc1",
      osImageHash,
      deviceId: `0xd${number}`,
      kmsRoot: currentRoot.address,
      ...(number === 3 ? lastMember : {}),
    }),
  );
  const content: FileFacts = {
    release: {
      version: "1.0.0",
      gitCommit: "12".repeat(20),
      reproduce: "check",
      changedFields: [],
    },
    services: [],
    settings: {
      hasRootPassword: true,
      hasClientAuthority: false,
      hasPublicLogs: false,
      publicRoutes: [],
      sites: [],
      backupRecipients: ["age1a", "age1b"],
      hasAnchors: true,
      chainGraceMs: 259_200_000,
      refusesAppOsMismatch: false,
      rpcHosts: ["a.example", "b.example", "c.example"],
      rpcQuorum: 2,
      weakValues: {},
      ...settings,
    },
    ...file,
  };
  return {
    members,
    otherMembers: [],
    files: [{ composeHash: "0xc1", members: members.map(({ name }) => name), content }],
    arePermissionsOn: null,
    contract: {
      owner: timelock,
      pendingOwner: null,
      guardian: "0x6a",
      allowsAnyDevice: false,
      osImageCount: 1,
      knownOsImages: [osImageHash],
      otherOsImages: [],
      kms: { address: "0x4b" },
      kmsRoots: [currentRoot],
      composeHashes: ["0xc1"],
      hasAllComposeHashes: true,
      ...contract,
    },
    anchor: { index: 45, ageMs: 600_000 },
    ...rest,
  };
}
