/** The page's client signs in at whole nodes. */
import { join } from "node:path";
import * as Hex from "ox/Hex";
import { expect, onTestFinished, test, vi } from "vitest";
import { openCluster, wallet } from "../../../../node/client/page.ts";
import type { diary } from "../../../support/services/diary.ts";
import { createVisitor, site } from "../../../support/sessions.ts";
import { startPageBed } from "./pageBed.ts";
import { useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const SERVICES = join(import.meta.dirname, "../../../support/services/diary.ts");

test("a wallet signs in on two devices, is signed out everywhere, and signs in again", async () => {
  const { options } = await startPageBed(simulator, 1, { SERVICES, SITES: site });
  const { address, signText } = createVisitor("alice");
  const signer = await wallet({
    request: async ({ method, params: [text] = [] }) =>
      method === "personal_sign" ? signText(Hex.toString(text as Hex.Hex)) : [address],
  });
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal("localStorage", undefined);
  const [phone, laptop] = [await openCluster(options), await openCluster(options)];

  vi.stubGlobal("location", { origin: "https://other.example" });
  await expect(phone.signIn(signer)).rejects.toThrow("is not in the cluster's SITES");
  vi.stubGlobal("location", { origin: site });
  await Promise.all([phone.signIn(signer), laptop.signIn(signer)]);
  const onLaptop = laptop.service<typeof diary>();
  expect((await onLaptop.call("POST /days")).caller).toBe(laptop.caller);
  const watch = phone.service<typeof diary>().watch("GET /days");
  expect((await watch.next()).value?.rows.size).toBe(1);

  await onLaptop.call("DELETE /sign-ins");
  await laptop.signIn(signer);
  await onLaptop.call("POST /days");
  expect((await watch.next()).value?.rows.size).toBe(0);
  await expect(watch.next()).rejects.toMatchObject({ status: 401, code: "session.invalid" });
  expect([phone.caller, laptop.caller]).toEqual([null, address]);
});
