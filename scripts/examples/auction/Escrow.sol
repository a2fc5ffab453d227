// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.27;

import {ProvableRows} from "dstack-cluster/contracts/src/ProvableRows.sol";

/// @title Holds the deposits of the auction house
/// @notice Safety assumes that the cluster runs the auction's code, whose wallet decides who pays
/// whom. Getting a deposit back assumes nothing: its owner can reclaim it once its lock has ended.
contract Escrow {
    uint256 public constant LOCK_SECONDS = 30 days;
    address public immutable house = msg.sender;
    address public immutable membership;
    mapping(address owner => uint256) public balanceOf;
    mapping(address owner => uint256) public lockedUntil;
    mapping(string lot => bool) public isPaid;

    /// @notice A change of a balance that the service has not ordered.
    event Changed(address indexed owner, int256 amount, uint256 lockedUntil);
    event Paid(string lot, address indexed winner, address indexed seller, uint256 price);

    error NotHouse(address sender);
    error NotWallet(address sender);
    error Locked(uint256 until);
    error NotReceived(address receiver);

    constructor(address membership_) {
        membership = membership_;
    }

    /// @notice Takes a deposit. A contract could not sign in to use it.
    receive() external payable {
        require(msg.sender == tx.origin, NotWallet(msg.sender));
        balanceOf[msg.sender] += msg.value;
        lockedUntil[msg.sender] = block.timestamp + LOCK_SECONDS;
        emit Changed(msg.sender, int256(msg.value), lockedUntil[msg.sender]);
    }

    function pay(string calldata lot, address winner, address seller, uint256 price) external {
        require(msg.sender == house, NotHouse(msg.sender));
        _payOnce(lot, winner, seller, price);
    }

    function refund(address owner, uint256 amount) external {
        require(msg.sender == house, NotHouse(msg.sender));
        _send(owner, owner, amount);
    }

    /// @notice With the proof of a sale, anyone can have it paid without the service's wallet.
    function settle(string calldata lot, bytes calldata proof) external {
        string memory key = string.concat("dstack-cluster/auction/sales/", lot);
        (bytes calldata row,) = ProvableRows.read(membership, key, proof);
        (address winner, address seller, uint256 price) =
            abi.decode(ProvableRows.decodeHex(row), (address, address, uint256));
        _payOnce(lot, winner, seller, price);
    }

    /// @notice Returns the sender's deposit without the cluster.
    function reclaim() external {
        require(block.timestamp > lockedUntil[msg.sender], Locked(lockedUntil[msg.sender]));
        uint256 amount = balanceOf[msg.sender];
        emit Changed(msg.sender, -int256(amount), lockedUntil[msg.sender]);
        _send(msg.sender, msg.sender, amount);
    }

    function _payOnce(string calldata lot, address winner, address seller, uint256 price) private {
        if (isPaid[lot]) return;
        isPaid[lot] = true;
        emit Paid(lot, winner, seller, price);
        _send(winner, seller, price);
    }

    /// @dev The limit keeps a receiver from burning the gas of the service's wallet.
    function _send(address owner, address receiver, uint256 amount) private {
        balanceOf[owner] -= amount;
        (bool isReceived,) = receiver.call{value: amount, gas: 50_000}("");
        require(isReceived, NotReceived(receiver));
    }
}
