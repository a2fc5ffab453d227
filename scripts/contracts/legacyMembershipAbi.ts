/** Functions that only membership contracts of version 1 have. Votes may still call them there. */
import * as Abi from "ox/Abi";

export const legacyMembershipAbi = Abi.from([
  "function setMinting(bool open, uint96 price)",
  "function withdraw(address to)",
  "function setGateInstances(bool gated)",
  "function assignInstance(uint256 tokenId, bytes20 instanceId)",
  "function addBaseDomain(string domain)",
  "function removeBaseDomain(string domain)",
]);
