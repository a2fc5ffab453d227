import { expect, test } from "vitest";
import { chooseQuotas, type Resources } from "../../../node/src/config/quotas.ts";
import { mebibyte, readSize } from "../../../node/src/config/sizes.ts";
import { configProblems, parseTestConfig } from "./support.ts";

const gibibyte = 1_024 * mebibyte;
const large: Resources = {
  containerBytes: 0,
  machineBytes: 16 * gibibyte,
  heapLimitBytes: 4 * gibibyte,
  diskBytes: 20e9,
};
const computeQuotas = (resources: Partial<Resources>, variables: Record<string, string> = {}) =>
  chooseQuotas(parseTestConfig(variables), { ...large, ...resources });

test.each<readonly [string, Partial<Resources>, number]>([
  ["the container's limit", { containerBytes: 2 * gibibyte }, 451],
  ["the machine's memory without a cgroup", { machineBytes: 2 * gibibyte }, 451],
  [
    "the machine's memory under an unlimited cgroup v1",
    { containerBytes: 2 ** 63, machineBytes: 2 * gibibyte },
    451,
  ],
  [
    "the machine's memory under an unlimited cgroup v2",
    { containerBytes: 2 ** 64, machineBytes: 2 * gibibyte },
    451,
  ],
  [
    "the container's limit if the machine's memory is unknown",
    { containerBytes: gibibyte, machineBytes: 0 },
    150,
  ],
  ["the heap limit if neither container nor machine memory is known", { machineBytes: 0 }, 1_638],
  ["the heap limit on a large machine", {}, 1_638],
  ["a fixed minimum in a small container", { containerBytes: 256 * mebibyte }, 32],
  ["the heap limit if that is below the fixed minimum", { heapLimitBytes: 50 * mebibyte }, 20],
])("the default memory quota is derived from %s", (_title, resources, mebibytes) => {
  expect(Math.floor(computeQuotas(resources).memoryBytes / mebibyte)).toBe(mebibytes);
});

test("the default disk quota is a quarter of the file system, and unlimited if the file system reports no size", () => {
  expect(computeQuotas({})).toMatchObject({ diskBytes: 5e9, warnings: [] });
  expect(computeQuotas({ diskBytes: 0 }).diskBytes).toBe(Number.POSITIVE_INFINITY);
});

test.each([
  [512, 8],
  [1_024, 16],
  [1_536, 48],
  [4_096, 64],
])("a node with %d MiB keeps %d MiB of log for members that lag", (limit, logMebibytes) => {
  expect(computeQuotas({ containerBytes: limit * mebibyte }).logBytes).toBe(
    logMebibytes * mebibyte,
  );
});

test("configured quotas replace the defaults", () => {
  const quotas = computeQuotas({}, { STORE_MEMORY_QUOTA: "100MiB", STORE_DISK_QUOTA: "2g" });
  expect(quotas).toMatchObject({ memoryBytes: 100 * mebibyte, diskBytes: 2 * gibibyte });
});

test("an unsafe memory quota is refused with the reason, and the maximum that the error names is accepted", () => {
  const limited = { containerBytes: 2 * gibibyte };
  expect(() => computeQuotas(limited, { STORE_MEMORY_QUOTA: "452MiB" })).toThrow(
    "STORE_MEMORY_QUOTA: expected at most 451MiB, got 452MiB. With 2048MiB of memory",
  );
  expect(computeQuotas(limited, { STORE_MEMORY_QUOTA: "451MiB" }).memoryBytes).toBe(451 * mebibyte);
  expect(() => computeQuotas({}, { STORE_MEMORY_QUOTA: "2g" })).toThrow("--max-old-space-size");
});

test("too little memory, and a disk quota that may not fit, give warnings", () => {
  expect(computeQuotas({ containerBytes: 512 * mebibyte }).warnings).toEqual([
    expect.stringContaining("at least 1024MiB"),
  ]);
  expect(computeQuotas({}, { STORE_DISK_QUOTA: "6GB" })).toMatchObject({
    diskBytes: 6e9,
    warnings: [expect.stringContaining("over a quarter of the disk")],
  });
});

test.each([
  ["512MiB", 512 * mebibyte],
  ["512Mi", 512 * mebibyte],
  ["512 m", 512 * mebibyte],
  ["1.5G", 1.5 * gibibyte],
  ["5GB", 5e9],
  ["2kB", 2_000],
  ["1t", 2 ** 40],
  ["1048576", mebibyte],
  ["100B", 100],
])("%s is a size of %d bytes", (text, bytes) => {
  expect(readSize(text)).toBe(bytes);
});

test.each(["-1g", "1.5", "g", "1e9", "2gigs", "1,5g", "50%", "99999999t", "512", "0"])(
  "%s is refused as a quota",
  (value) => {
    expect(configProblems({ STORE_DISK_QUOTA: value })).toEqual([
      `STORE_DISK_QUOTA: expected a size of at least 1MiB, such as 512MiB, 2g or a number of bytes, got "${value}"`,
    ]);
  },
);
