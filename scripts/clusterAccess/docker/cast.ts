/** The chain of a Compose project, queried by `cast` in its container. This needs no published port. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { docker } from "./docker.ts";

const url = "http://127.0.0.1:8545";

/** Failed calls throw a DockerError with the message of the chain, or of `cast`. */
export function castEndpoint(container: string): Endpoint {
  return {
    name: container,
    async call(method, params) {
      const cast = ["cast", "rpc", "--rpc-url", url, "--raw", method, JSON.stringify(params)];
      return JSON.parse(await docker(["exec", container, ...cast])) as unknown;
    },
  };
}
