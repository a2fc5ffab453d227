import { expect, test } from "vitest";
import { readConfig } from "../../../../node/src/config/config.ts";
import {
  readLoopbackNetwork,
  readPortRange,
  readSharedPorts,
} from "../../../../node/src/config/sharedPorts.ts";
import { formatMemberVariables } from "../../../../node/src/transport/streams/sharedPorts.ts";

test("a shared port maps to the same port, to another port, or to one port per member slot", () => {
  expect(readSharedPorts("db:5432, db:8008=8009,my-cache:1=6000+slot")).toEqual([
    { name: "db", port: 5432, targetPort: 5432, addsSlot: false },
    { name: "db", port: 8008, targetPort: 8009, addsSlot: false },
    { name: "my-cache", port: 1, targetPort: 6000, addsSlot: true },
  ]);
});

test.each([
  ...["db", "5432", "db:0", "db:65536", "db:1=0", "db:1=65500+slot", "db:1,", "db1:1", "DB:1"],
  ...["db:1,other:1", "db:1=example.org:1", "db:1=10.0.0.1:1"],
  Array.from({ length: 17 }, (_, nth) => `db:${nth + 1}`).join(),
])("SHARED_PORTS=%s is refused", (value) => {
  expect(readSharedPorts(value)).toBeUndefined();
});

test("the shared ports' network must be loopback, and not 127.0.0", () => {
  const values = ["127.77.0", "0.0.0", "10.0.0", "127.0.0", "127.00.0", "127.256.0", "127.1.1.1"];
  expect(values.filter(readLoopbackNetwork)).toEqual(["127.77.0"]);
});

test("FRONT_PORTS is a range that excludes the node's ports and the shared ports", () => {
  const values = ["9000", "9000-9099", "9000-9100", "9001-9000", "0-5", "65535-65536", "9000,9001"];
  expect(values.filter(readPortRange)).toEqual(["9000", "9000-9099"]);
  const findProblems = (FRONT_PORTS: string) => {
    const read = readConfig({ FRONT_PORTS, SHARED_PORTS: "db:5432=6432" });
    return read.ok ? [] : read.problems.filter((problem) => problem.startsWith("FRONT_PORTS"));
  };
  const ranges = ["9000-9009", "8080", "9000-9099", "5432", "6400-6499"];
  expect(ranges.map((range) => findProblems(range).length)).toEqual([0, 1, 1, 1, 1]);
});

test("a program gets a host name only if /etc/hosts has an entry for every member slot", () => {
  const lines = Array.from({ length: 256 }, (_, slot) => `127.77.0.${slot}\tmy-db${slot}.cluster`);
  const member = { names: ["my-db", "my-db"], network: "127.77.0", slot: 2 };
  expect(formatMemberVariables({ ...member, hosts: lines.join("\n") })).toBe(
    "MEMBER_SLOT=2\nMEMBER_ADDRESS=127.77.0.2\nMY_DB_HOST=my-db2.cluster\n",
  );
  expect(formatMemberVariables({ ...member, hosts: `# ${lines.join("\n")}` })).toContain(
    "MY_DB_HOST=127.77.0.2\n",
  );
});
