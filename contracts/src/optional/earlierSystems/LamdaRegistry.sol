// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title The contract at which Lamda's node agent registers
/// @notice The NATS bridge reads an agent's record here, and registers the agent's address with a
/// cluster. The record cannot go through `JobBook.registerWorker`, which would register this
/// contract as the worker. Any chain will do, and one registry serves all clusters.
///
/// SAFETY ASSUMES nothing: the contract holds no money, and no cluster reads it. A record is only
/// its sender's claim. It proves neither that the GPU exists nor that the agent can take jobs.
///
/// LIVENESS ASSUMES nothing.
///
/// WHO MAY: anyone may write the record of its own address, and no other. There is no owner.
contract LamdaRegistry {
    struct Node {
        string gpuModel;
        uint32 vramMb;
        /// Time of the last registration or heartbeat, in seconds. 0: never registered.
        uint64 lastSeen;
    }

    /// @notice A cluster accepts no longer name from a worker.
    uint256 public constant GPU_MODEL_BYTES_MAX = 100;

    mapping(address provider => Node) private _nodes;

    event NodeRegistered(address indexed provider, string gpuModel, uint256 vramMb);
    event NodeHeartbeat(address indexed provider, uint256 timestamp);

    error WrongGpuModelLength(uint256 length, uint256 least, uint256 most);
    error VramTooLarge(uint256 vramMb, uint256 most);
    error NotRegistered(address provider);

    /// @notice Creates or replaces the sender's record. The agent calls this at every start.
    function registerNode(string calldata gpuModel, uint256 vramMb) external {
        _register(gpuModel, vramMb);
    }

    /// @notice The same. Lamda's backend declares the memory as `uint256`, its agent as `uint64`.
    function registerNode(string calldata gpuModel, uint64 vramMb) external {
        _register(gpuModel, vramMb);
    }

    /// @notice Records that the sender's agent is still running.
    function sendHeartbeat() external {
        Node storage node = _nodes[msg.sender];
        require(node.lastSeen != 0, NotRegistered(msg.sender));

        node.lastSeen = uint64(block.timestamp);
        emit NodeHeartbeat(msg.sender, block.timestamp);
    }

    /// @notice A provider's record; all fields are empty if it never registered.
    function nodeOf(address provider) external view returns (Node memory) {
        return _nodes[provider];
    }

    function _register(string calldata gpuModel, uint256 vramMb) private {
        uint256 length = bytes(gpuModel).length;
        require(
            length > 0 && length <= GPU_MODEL_BYTES_MAX,
            WrongGpuModelLength(length, 1, GPU_MODEL_BYTES_MAX)
        );
        require(vramMb <= type(uint32).max, VramTooLarge(vramMb, type(uint32).max));

        _nodes[msg.sender] = Node(gpuModel, uint32(vramMb), uint64(block.timestamp));
        emit NodeRegistered(msg.sender, gpuModel, vramMb);
    }
}
