/** `deploy` and `verify --strict` must not have different rules for one fact. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { placeMembers } from "../../../../scripts/deploy/cvms/placement.ts";
import type { Machine, Placement } from "../../../../scripts/deploy/cvms/provider.ts";
import { productionImages } from "../../../../scripts/release/osImages.ts";
import type { Facts } from "../../../../scripts/verify/audit/facts.ts";
import { findWarnings } from "../../../../scripts/verify/audit/warnings.ts";

const changes = fc.array(
  fc.record({
    kind: fc.constantFrom("grow", "replace", "lose a machine", "recover"),
    position: fc.nat(20),
  }),
  { maxLength: 6 },
);

test("whatever the guides build has no weakness under a timelock", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 2, max: 7 }), changes, (machineCount, drawn) => {
      const shareMachines = machineCount === 2;
      let machines = Array.from({ length: machineCount }, (_, at) => makeMachine(at));
      let size = shareMachines ? 3 : 5;
      let present: readonly Placement[] = [];
      const placed: Record<string, { machine: string; cvm: string }> = {};

      function deploy(staying: readonly Placement[]): void {
        const members = Array.from(
          { length: size },
          (_, at) =>
            staying[at]?.member ?? `node${Object.keys(placed).length + at - staying.length}`,
        );
        const added = placeMembers({ members, placed, machines, osImages: [], shareMachines });
        for (const { member, machine } of added)
          placed[member] = { machine: machine.name, cvm: member };
        present = [...staying, ...added];
        expect(present).toHaveLength(size);
        expect(findWarnings(toFacts(present))).toEqual([]);
      }

      deploy([]);
      for (const { kind, position } of drawn) {
        if (kind === "grow") size += 2;
        if (kind === "replace") present = present.toSpliced(position % size, 1);
        if (kind === "recover") present = [];
        if (kind === "lose a machine" && machines.length > (shareMachines ? 1 : 3))
          machines = machines.toSpliced(position % machines.length, 1);
        deploy(present.filter(({ machine }) => machines.includes(machine)));
      }
    }),
  );
});

function makeMachine(at: number): Machine {
  return {
    name: `m${at}`,
    region: `r${at % 3}`,
    device: `0xd${at}`,
    gateway: "gateway.test",
    hasRoom: true,
    images: [
      ...productionImages.map((image) => ({ ...image, version: null })),
      { name: "dstack-9.9.9", hash: "0x99", version: null },
    ],
  };
}

function toFacts(placements: readonly Placement[]): Facts {
  const images = [...new Set(placements.map(({ image }) => image.hash))];
  return {
    members: placements.map(({ member, machine, image }) => ({
      name: member,
      endpoint: `https://${member}.test`,
      composeHash: "0xc1",
      osImageHash: image.hash,
      deviceId: machine.device ?? expect.fail(),
      kmsRoot: "0xa1",
    })),
    otherMembers: [],
    files: [],
    arePermissionsOn: true,
    anchor: null,
    contract: {
      owner: { kind: "timelock", address: "0x71", delaySeconds: 172_800, hasKnownCode: true },
      pendingOwner: null,
      guardian: "0x6a",
      allowsAnyDevice: false,
      osImageCount: images.length,
      knownOsImages: images,
      otherOsImages: [],
      kms: { address: "0x4b" },
      kmsRoots: [{ address: "0xa1", standing: "current" }],
      composeHashes: ["0xc1"],
      hasAllComposeHashes: true,
    },
  };
}
