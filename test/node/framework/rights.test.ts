import { expect, test } from "vitest";
import { requireCall } from "../../../node/src/framework/rights.ts";
import { enabledKey, rightsOf } from "../../../node/src/stateMachine/etcd/rights.ts";
import { bytesOf } from "../../../node/src/store/bytes.ts";

test("with permissions on, strangers may call what is open, and nothing else", () => {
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
