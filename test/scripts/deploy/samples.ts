import type { Deployment } from "../../../scripts/deploymentState/deployment.ts";

/** The fields of a deployment that has allowed nothing and has no members yet. */
export const blankDeployment = {
  release: "1.0.0",
  values: {},
  gateway: null,
  devices: "any",
  osImages: [],
  composeHashes: [],
  members: {},
  instances: {},
  lost: [],
  contracts: {},
  jobBook: false,
  founder: null,
} satisfies Partial<Deployment>;
