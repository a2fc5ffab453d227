import { expect, test } from "vitest";
import { openLink } from "../../../../scripts/local/network/link.ts";
import { createLinkFaults, type LinkFaults } from "../../../../scripts/local/network/linkFaults.ts";

const textsOn = (faults: LinkFaults, number: number) =>
  faults.listLabels(number).map(({ text }) => text);
const cut = { ...openLink, isCut: true };
const slowed = (delayMs: number) => ({ delayMs, jitterMs: 0, bytesPerSecond: null });

test("a partition cuts both ways, and only between its sides", () => {
  const faults = createLinkFaults();
  faults.partition({ numbers: [1, 2], oneWay: false });
  expect([faults.getLinkState(1, 3), faults.getLinkState(3, 1)]).toEqual([cut, cut]);
  expect([faults.getLinkState(1, 2), faults.getLinkState(3, 4)]).toEqual([openLink, openLink]);
  expect(textsOn(faults, 1)).toEqual(["cut off"]);
  expect(textsOn(faults, 3)).toEqual([]);
});

test("a partition between two named groups leaves other nodes connected to both", () => {
  const faults = createLinkFaults();
  faults.partition({ numbers: [1], from: [2, 3], oneWay: false });
  expect([faults.getLinkState(1, 3), faults.getLinkState(2, 1)]).toEqual([cut, cut]);
  expect([faults.getLinkState(1, 4), faults.getLinkState(4, 3)]).toEqual([openLink, openLink]);
  expect(textsOn(faults, 1)).toEqual(["cut off from node2, node3"]);
});

test("a one-way partition still delivers the other nodes' messages", () => {
  const faults = createLinkFaults();
  faults.partition({ numbers: [1], oneWay: true });
  expect([faults.getLinkState(1, 3), faults.getLinkState(3, 1)]).toEqual([cut, openLink]);
  expect(textsOn(faults, 1)).toEqual(["not heard"]);
});

test("single links are cut one after the other, each in its own direction", () => {
  const faults = createLinkFaults();
  faults.partition({ numbers: [4], oneWay: false });
  faults.partition({ numbers: [1], from: [2], oneWay: true });
  faults.partition({ numbers: [3], from: [1], oneWay: true, stay: true });
  expect([faults.getLinkState(1, 2), faults.getLinkState(3, 1)]).toEqual([cut, cut]);
  expect([faults.getLinkState(2, 1), faults.getLinkState(1, 3), faults.getLinkState(4, 1)]).toEqual(
    [openLink, openLink, openLink],
  );
  expect([textsOn(faults, 1), textsOn(faults, 2), textsOn(faults, 3)]).toEqual([
    ["not heard by node2"],
    [],
    ["not heard by node1"],
  ]);
});

test("a link has the larger delay and the larger loss rate of its two ends", () => {
  const faults = createLinkFaults();
  faults.slow([1], slowed(200));
  faults.slow([2], { ...slowed(300), jitterMs: 40 });
  faults.lossy([2], 0.05);
  faults.partition({ numbers: [3], oneWay: false });
  expect(faults.getLinkState(1, 2)).toEqual({
    ...openLink,
    delayMs: 300,
    jitterMs: 40,
    loss: 0.05,
  });
  expect(faults.getLinkState(3, 1)).toEqual({ ...cut, delayMs: 200 });
  expect(textsOn(faults, 2)).toEqual(["links 300 ms slower", "links lose 5 %"]);
  faults.heal();
  expect(faults.getLinkState(1, 2)).toEqual(openLink);
  expect(textsOn(faults, 2)).toEqual([]);
});
