/** The client for Kubo behaves like an ordinary client behind proxies. */
import { createKuboFileStore } from "../../../../node/src/optional/content/kubo.ts";
import { computeCid } from "../../../../node/src/services/cid.ts";
import { testHttpClients } from "../../../scripts/clusterAccess/httpClients.ts";

testHttpClients({
  "a request to Kubo": async (url) =>
    createKuboFileStore(url).has(await computeCid(Buffer.from("a"))),
});
