// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ERC20} from "@openzeppelin/contracts/token/ERC20/ERC20.sol";
import {ERC20Burnable} from "@openzeppelin/contracts/token/ERC20/extensions/ERC20Burnable.sol";
import {ERC20Permit} from "@openzeppelin/contracts/token/ERC20/extensions/ERC20Permit.sol";
import {ERC20Votes} from "@openzeppelin/contracts/token/ERC20/extensions/ERC20Votes.sol";
import {ERC6372Utils} from "@openzeppelin/contracts/utils/ERC6372Utils.sol";
import {Nonces} from "@openzeppelin/contracts/utils/Nonces.sol";
import {Time} from "@openzeppelin/contracts/utils/types/Time.sol";

/// @title The token that is staked to vote
/// @notice The whole supply is minted at creation. Slashed tokens are burnt.
///
/// SAFETY ASSUMES nothing. LIVENESS ASSUMES nothing.
///
/// WHO MAY: holders may transfer, burn and approve. `ClusterGovernor` takes only the total supply
/// from this contract, and the votes from `ClusterStaking`. So nobody may delegate here, and this
/// contract shows no votes.
contract ClusterToken is ERC20Burnable, ERC20Permit, ERC20Votes {
    /// @notice Only staked tokens vote. Stake them, and call `delegate` of `ClusterStaking`.
    error DelegateInStakingContract();

    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;

    constructor(string memory name, string memory symbol, address holder, uint256 supply)
        ERC20(name, symbol)
        ERC20Permit(name)
    {
        _mint(holder, supply);
    }

    /// @notice Counts seconds, because block times and block numbers differ between chains.
    function clock() public view override returns (uint48) {
        return Time.timestamp();
    }

    // forge-lint: disable-next-line(mixed-case-function)
    function CLOCK_MODE() public view override returns (string memory) {
        return ERC6372Utils.timestampClockMode(clock);
    }

    function nonces(address owner) public view override(ERC20Permit, Nonces) returns (uint256) {
        return super.nonces(owner);
    }

    function _delegate(address, address) internal pure override {
        revert DelegateInStakingContract();
    }

    function _update(address from, address to, uint256 amount)
        internal
        override(ERC20, ERC20Votes)
    {
        super._update(from, to, amount);
    }
}
