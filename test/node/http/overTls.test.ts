/** Everything that holds for connections also holds with TLS, so the same tests run again. */
import { beforeAll } from "vitest";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { host, setServerTls } from "./wire.ts";
import "./closing.test.ts";
import "./load/slowReaders.test.ts";
import "./server.test.ts";
import "./load/shed.test.ts";

beforeAll(async () => {
  const { certificate, privateKey } = await createTlsIdentity(host);
  setServerTls({ certificate, privateKey, minVersion: "TLSv1.3" });
});
