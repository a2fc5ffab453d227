import { generateKeyPairSync } from "node:crypto";
import * as Hex from "ox/Hex";
import * as PersonalMessage from "ox/PersonalMessage";
import { afterEach, expect, test, vi } from "vitest";
import { passkey, wallet } from "../../../node/client/signers.ts";
import { recoverHashSigner } from "../../../node/src/lib/walletSignature.ts";

afterEach(() => vi.unstubAllGlobals());

type Ceremony = {
  publicKey: { user?: { id: Uint8Array }; extensions: { prf: { eval: { first: Uint8Array } } } };
};
const secret = { results: { first: new Uint8Array(32).fill(7).buffer } };
/** If this changes, all users of all pages lose their accounts. */
const derivedAddress = "0xcc4cd4da7acbbbffaa6cfa591817151ca7b6c8a2";

/** @param outputs the PRF extension's output of each ceremony, or its error */
function useAuthenticator(outputs: { readonly create?: object; readonly get?: object }) {
  const ceremonies: Ceremony[] = [];
  const { publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const getPublicKey = () =>
    Uint8Array.from(publicKey.export({ type: "spki", format: "der" })).buffer;
  const respond = (prf: object | undefined) => async (ceremony: Ceremony) => {
    ceremonies.push(ceremony);
    if (prf instanceof Error) throw prf;
    return { id: "AAAA", response: { getPublicKey }, getClientExtensionResults: () => ({ prf }) };
  };
  vi.stubGlobal("window", {
    location: { hostname: "notes.example" },
    document: { title: "Notes" },
    navigator: { credentials: { create: respond(outputs.create), get: respond(outputs.get) } },
  });
  return ceremonies;
}

test("a passkey gives the same address when it is created and when it is used, in every release", async () => {
  const ceremonies = useAuthenticator({ create: secret, get: secret });
  const [created, used] = [await passkey("Notes"), await passkey()];
  expect([created.address, used.address]).toEqual([derivedAddress, derivedAddress]);
  const inputs = ceremonies.map(({ publicKey }) => publicKey.extensions.prf.eval.first);
  expect(inputs.map((input) => Buffer.from(input).toString())).toEqual(
    Array(2).fill("ox.webauthn.prf.v1"),
  );
  const payload = PersonalMessage.getSignPayload(Hex.fromString("text"));
  expect(recoverHashSigner(payload, await used.sign("text"))).toBe(derivedAddress);
});

test("a new passkey works if its authenticator derives the key only in a second ceremony", async () => {
  useAuthenticator({ create: { enabled: true }, get: secret });
  expect((await passkey("Notes")).address).toBe(derivedAddress);
});

test("a second passkey of the same name does not replace the first", async () => {
  const ceremonies = useAuthenticator({ create: secret });
  await passkey("Notes");
  await passkey("Notes");
  expect(ceremonies[0]?.publicKey.user?.id).not.toEqual(ceremonies[1]?.publicKey.user?.id);
});

const cancelled = new DOMException("", "NotAllowedError");
test.each([
  ["passkey.unsupported", "Notes", { create: { enabled: false } }],
  ["passkey.unsupported", "Notes", { create: { enabled: true }, get: {} }],
  ["passkey.unsupported", undefined, {}],
  ["passkey.cancelled", "Notes", { create: cancelled }],
  ["passkey.cancelled", "Notes", { create: { enabled: true }, get: cancelled }],
  ["passkey.cancelled", undefined, { get: cancelled }],
  ["passkey.failed", undefined, { get: new DOMException("", "SecurityError") }],
])("passkey fails with %s, for the name %s and %o", async (code, name, outputs) => {
  useAuthenticator(outputs);
  const message = expect.stringMatching(/^[A-Z].*\.$/);
  await expect(passkey(name)).rejects.toMatchObject({ name: "SignInError", code, message });
});

test("wallet signs with the account of window.ethereum, by personal_sign", async () => {
  const request = vi.fn().mockResolvedValueOnce(["0xAb"]).mockResolvedValueOnce("0x12");
  vi.stubGlobal("ethereum", { request });
  const { address, sign } = await wallet();
  expect([address, await sign("hi")]).toEqual(["0xAb", "0x12"]);
  expect(request).toHaveBeenLastCalledWith({ method: "personal_sign", params: ["0x6869", "0xAb"] });
});

test("wallet reports a missing, a declining and a failing wallet", async () => {
  const failWith = (code: number) => wallet({ request: () => Promise.reject({ code }) });
  await expect(wallet()).rejects.toMatchObject({ code: "wallet.missing" });
  await expect(failWith(4001)).rejects.toMatchObject({ code: "wallet.cancelled" });
  await expect(failWith(4900)).rejects.toMatchObject({ code: "wallet.failed" });
});
