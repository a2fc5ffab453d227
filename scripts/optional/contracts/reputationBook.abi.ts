// Generated from contracts/src by `npm run contracts:abi`. Do not edit.

// biome-ignore format: one item a line
export const reputationBookAbi = [
  { type: "constructor", inputs: [{ name: "owner", type: "address" }, { name: "writer_", type: "address" }], stateMutability: "nonpayable" },
  { type: "function", name: "VERSION", inputs: [], outputs: [{ name: "", type: "uint256" }], stateMutability: "view" },
  { type: "function", name: "acceptOwnership", inputs: [], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "incrementJobs", inputs: [{ name: "worker", type: "address" }, { name: "job", type: "bytes32" }, { name: "succeeded", type: "bool" }, { name: "reputation", type: "uint16" }], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "isCounted", inputs: [{ name: "worker", type: "address" }, { name: "job", type: "bytes32" }], outputs: [{ name: "", type: "bool" }], stateMutability: "view" },
  { type: "function", name: "owner", inputs: [], outputs: [{ name: "", type: "address" }], stateMutability: "view" },
  { type: "function", name: "pendingOwner", inputs: [], outputs: [{ name: "", type: "address" }], stateMutability: "view" },
  { type: "function", name: "renounceOwnership", inputs: [], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "reputationOf", inputs: [{ name: "worker", type: "address" }], outputs: [{ name: "", type: "tuple", components: [{ name: "score", type: "uint16" }, { name: "jobsCompleted", type: "uint64" }, { name: "jobsFailed", type: "uint64" }] }], stateMutability: "view" },
  { type: "function", name: "setWriter", inputs: [{ name: "writer_", type: "address" }], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "transferOwnership", inputs: [{ name: "newOwner", type: "address" }], outputs: [], stateMutability: "nonpayable" },
  { type: "function", name: "writer", inputs: [], outputs: [{ name: "", type: "address" }], stateMutability: "view" },
  { type: "event", name: "JobCounted", inputs: [{ name: "worker", type: "address", indexed: true }, { name: "job", type: "bytes32", indexed: true }, { name: "succeeded", type: "bool", indexed: false }, { name: "reputation", type: "uint16", indexed: false }], anonymous: false },
  { type: "event", name: "OwnershipTransferStarted", inputs: [{ name: "previousOwner", type: "address", indexed: true }, { name: "newOwner", type: "address", indexed: true }], anonymous: false },
  { type: "event", name: "OwnershipTransferred", inputs: [{ name: "previousOwner", type: "address", indexed: true }, { name: "newOwner", type: "address", indexed: true }], anonymous: false },
  { type: "event", name: "WriterSet", inputs: [{ name: "writer", type: "address", indexed: true }], anonymous: false },
  { type: "error", name: "NotWriter", inputs: [{ name: "caller", type: "address" }, { name: "writer", type: "address" }] },
  { type: "error", name: "OwnableInvalidOwner", inputs: [{ name: "owner", type: "address" }] },
  { type: "error", name: "OwnableUnauthorizedAccount", inputs: [{ name: "account", type: "address" }] },
] as const;
