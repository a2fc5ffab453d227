// Generated from contracts/src by `npm run contracts:abi`. Do not edit.

// biome-ignore format: one item a line
export const deploymentBookAbi = [
  { type: "constructor", inputs: [{ name: "owner", type: "address" }], stateMutability: "nonpayable" },
  { type: "function", name: "IMAGE_BYTES_MAX", inputs: [], outputs: [{ name: "", type: "uint256" }], stateMutability: "view" },
  { type: "function", name: "SPEC_BYTES_MAX", inputs: [], outputs: [{ name: "", type: "uint256" }], stateMutability: "view" },
  { type: "function", name: "VERSION", inputs: [], outputs: [{ name: "", type: "uint256" }], stateMutability: "view" },
  { type: "function", name: "acceptOwnership", inputs: [], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "deploy", inputs: [{ name: "name", type: "string" }, { name: "image", type: "string" }, { name: "replicas", type: "uint16" }, { name: "spec", type: "string" }], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "deploymentOf", inputs: [{ name: "name", type: "string" }], outputs: [{ name: "", type: "tuple", components: [{ name: "image", type: "string" }, { name: "replicas", type: "uint16" }, { name: "spec", type: "string" }] }], stateMutability: "view" },
  { type: "function", name: "owner", inputs: [], outputs: [{ name: "", type: "address" }], stateMutability: "view" },
  { type: "function", name: "pendingOwner", inputs: [], outputs: [{ name: "", type: "address" }], stateMutability: "view" },
  { type: "function", name: "remove", inputs: [{ name: "name", type: "string" }], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "renounceOwnership", inputs: [], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "setReplicas", inputs: [{ name: "name", type: "string" }, { name: "replicas", type: "uint16" }], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "transferOwnership", inputs: [{ name: "newOwner", type: "address" }], outputs: [], stateMutability: "nonpayable" },
  { type: "event", name: "ImageDeployment", inputs: [{ name: "name", type: "string", indexed: false }, { name: "image", type: "string", indexed: false }, { name: "replicas", type: "uint16", indexed: false }, { name: "spec", type: "string", indexed: false }], anonymous: false },
  { type: "event", name: "ImageRemoved", inputs: [{ name: "name", type: "string", indexed: false }], anonymous: false },
  { type: "event", name: "OwnershipTransferStarted", inputs: [{ name: "previousOwner", type: "address", indexed: true }, { name: "newOwner", type: "address", indexed: true }], anonymous: false },
  { type: "event", name: "OwnershipTransferred", inputs: [{ name: "previousOwner", type: "address", indexed: true }, { name: "newOwner", type: "address", indexed: true }], anonymous: false },
  { type: "event", name: "ReplicasChanged", inputs: [{ name: "name", type: "string", indexed: false }, { name: "replicas", type: "uint16", indexed: false }], anonymous: false },
  { type: "error", name: "ImageNotByDigest", inputs: [{ name: "image", type: "string" }, { name: "expected", type: "string" }] },
  { type: "error", name: "OwnableInvalidOwner", inputs: [{ name: "owner", type: "address" }] },
  { type: "error", name: "OwnableUnauthorizedAccount", inputs: [{ name: "account", type: "address" }] },
  { type: "error", name: "SpecTooLong", inputs: [{ name: "length", type: "uint256" }, { name: "most", type: "uint256" }] },
  { type: "error", name: "UnknownDeployment", inputs: [{ name: "name", type: "string" }] },
  { type: "error", name: "WrongName", inputs: [{ name: "name", type: "string" }, { name: "expected", type: "string" }] },
] as const;
