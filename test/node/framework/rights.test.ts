import { expect, test } from "vitest";
import { requireCall } from "../../../node/src/framework/rights.ts";
import { enabledKey, rightsOf } from "../../../node/src/stateMachine/etcd/rights.ts";
import { bytesOf } from "../../../node/src/store/bytes.ts";

test("anonymous callers may make only open calls while permissions are on", () => {
  const stranger = rightsOf((key) => (key === enabledKey ? bytesOf("1") : null), null);
  for (const kind of ["command", "query"] as const) {
    const call = (open: boolean) => () =>
      requireCall(
        stranger,
        { name: "notes" },
        { kind, method: "GET", route: "GET /notes", options: { open } },
      );
    expect(call(true)).not.toThrow();
    expect(call(false)).toThrow();
  }
});
