import * as fc from "fast-check";
import * as Address from "ox/Address";
import { expect, test } from "vitest";
import {
  changeKinds,
  listChanges,
} from "../../../../../scripts/optional/earlierSystems/canteen/changes.ts";
import { buildReport } from "../../../../../scripts/optional/earlierSystems/canteen/report.ts";

const [anna, bert] = [`0x${"aa".repeat(20)}`, `0x${"bb".repeat(20)}`] as const;
const { assigned, removed, queued, completed } = changeKinds;
const empty = { images: [], hosts: [] };

/** @param states those of the replicas, which all run on one member */
function report(requested: number, ...states: readonly string[]) {
  const replicas = states.map((state) => ({ image: "web", member: anna, wanted: true, state }));
  return buildReport([{ image: "web", requested, replicas }], new Map());
}

test("a deployment is queued, gets its containers, is completed, and is removed", () => {
  const [waiting, starting] = [report(2), report(2, "healthy", "starting")];
  const running = report(2, "healthy", "healthy");
  expect(listChanges(empty, waiting)).toMatchObject([{ kind: queued, image: "web", number: 2 }]);
  expect(listChanges(waiting, starting)).toMatchObject([
    { kind: assigned, wallet: anna, image: "web", number: 0 },
    { kind: assigned, wallet: anna, image: "web", number: 1 },
    { kind: queued, number: 1 },
  ]);
  expect(listChanges(starting, running)).toMatchObject([{ kind: completed, image: "web" }]);
  expect(listChanges(running, empty)).toMatchObject([
    { kind: removed, number: 0 },
    { kind: removed, number: 1 },
    { kind: queued, number: 0 },
  ]);
});

test("a report does not differ from its copy on the chain, whose addresses have checksums", () => {
  const current = report(1, "healthy");
  const hosts = current.hosts.map((host) => ({ ...host, wallet: Address.checksum(host.wallet) }));
  expect(listChanges({ ...current, hosts }, current)).toEqual([]);
});

test("a listener that follows the events knows the containers of the latest report", async () => {
  const image = fc.constantFrom("web", "db", "cache");
  const replica = fc.record({ image, member: fc.constantFrom(anna, bert) });
  const property = fc.property(fc.array(fc.array(replica)), (history) => {
    const known = new Set<string>();
    let previous = buildReport([], new Map());
    for (const placed of history) {
      const replicas = placed.map((one) => ({ ...one, wanted: true, state: "healthy" }));
      const current = buildReport([{ image: "web", requested: 1, replicas }], new Map());
      for (const { kind, wallet, image, number } of listChanges(previous, current)) {
        const key = `${wallet} ${image}#${number}`;
        if (kind === removed) expect(known.delete(key)).toBe(true);
        if (kind !== assigned) continue;
        expect(known.has(key)).toBe(false);
        known.add(key);
      }
      expect([...known].map((key) => key.split("#")[0]).sort()).toEqual(
        placed.map(({ member, image }) => `${member} ${image}`).sort(),
      );
      previous = current;
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
});
