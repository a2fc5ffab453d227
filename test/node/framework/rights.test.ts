import { expect, test } from "vitest";
import { requireCallPermission } from "../../../node/src/framework/rights.ts";
import { enabledKey, resolveRights } from "../../../node/src/stateMachine/etcd/rights.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";

test("anonymous callers may make only public calls while authentication is enabled", () => {
  const stranger = resolveRights((key) => (key === enabledKey ? toBytes("1") : null), null);
  for (const kind of ["command", "query"] as const) {
    const call = (open: boolean) => () =>
      requireCallPermission(
        stranger,
        { name: "notes" },
        { kind, method: "GET", route: "GET /notes", options: { open } },
      );
    expect(call(true)).not.toThrow();
    expect(call(false)).toThrow();
  }
});
