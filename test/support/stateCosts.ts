/**
 * Stands in for `eth_estimateGas` on a chain with EIP-8037, which anvil does not have. The figures for the three
 * contracts of `measureStateCosts` are from EthereumJS 10.1.3 with the hard fork Amsterdam.
 */
const gasByCode: Readonly<Record<string, number>> = {
  "0x00": 207_606,
  "0x6001600155600160025560016003556001600455": 648_026,
  "0x6103e86000f3": 1_737_982,
};

/** @returns undefined for any other request */
export function estimateWithEip8037(method: string, [request]: readonly unknown[]) {
  const gas = method === "eth_estimateGas" ? gasByCode[Object(request).data] : undefined;
  return gas === undefined ? undefined : `0x${gas.toString(16)}`;
}
