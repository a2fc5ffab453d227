// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {Deployment, IDeploymentBook} from "./IDeploymentBook.sol";

/// @title The containers that a DAO wants a cluster to run
/// @notice The cluster follows its events. The contract holds no money.
///
/// SAFETY ASSUMES that the owner, such as a timelock or a multisig, is trusted to choose what runs.
/// Its images run on the members' machines, with secrets from the members.
///
/// LIVENESS ASSUMES nothing: a cluster that follows this contract late catches up on earlier calls.
///
/// WHO MAY: the owner may deploy, scale and remove. Anyone may read.
contract DeploymentBook is Ownable2Step, IDeploymentBook {
    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;
    /// @notice Spec and image name are limited because members store them.
    uint256 public constant SPEC_BYTES_MAX = 4096;
    uint256 public constant IMAGE_BYTES_MAX = 512;
    uint256 private constant NAME_BYTES_MAX = 40;
    /// @dev "@sha256:" and 64 hex digits.
    uint256 private constant DIGEST_BYTES = 72;

    mapping(string name => Deployment) private _deployments;

    constructor(address owner) Ownable(owner) {}

    /// @inheritdoc IDeploymentBook
    function deploy(
        string calldata name,
        string calldata image,
        uint16 replicas,
        string calldata spec
    ) external onlyOwner {
        require(_isName(bytes(name)), WrongName(name, "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$"));
        require(
            _isByDigest(bytes(image)),
            ImageNotByDigest(image, "NAME@sha256: and 64 lower-case hex digits, at most 512 bytes")
        );
        uint256 length = bytes(spec).length;
        require(length <= SPEC_BYTES_MAX, SpecTooLong(length, SPEC_BYTES_MAX));

        _deployments[name] = Deployment(image, replicas, spec);
        emit ImageDeployment(name, image, replicas, spec);
    }

    /// @inheritdoc IDeploymentBook
    function setReplicas(string calldata name, uint16 replicas) external onlyOwner {
        _known(name).replicas = replicas;
        emit ReplicasChanged(name, replicas);
    }

    /// @inheritdoc IDeploymentBook
    function remove(string calldata name) external onlyOwner {
        _known(name);

        delete _deployments[name];
        emit ImageRemoved(name);
    }

    /// @inheritdoc IDeploymentBook
    function deploymentOf(string calldata name) external view returns (Deployment memory) {
        return _deployments[name];
    }

    function _known(string calldata name) private view returns (Deployment storage deployment) {
        deployment = _deployments[name];
        require(bytes(deployment.image).length > 0, UnknownDeployment(name));
    }

    function _isName(bytes calldata name) private pure returns (bool) {
        uint256 length = name.length;
        if (length == 0 || length > NAME_BYTES_MAX) return false;
        if (!_isIn(name[0], "a", "z") || name[length - 1] == "-") return false;
        for (uint256 i = 1; i < length; ++i) {
            bytes1 letter = name[i];
            if (!_isIn(letter, "a", "z") && !_isIn(letter, "0", "9") && letter != "-") {
                return false;
            }
        }
        return true;
    }

    function _isByDigest(bytes calldata image) private pure returns (bool) {
        uint256 length = image.length;
        if (length <= DIGEST_BYTES || length > IMAGE_BYTES_MAX) return false;
        bytes calldata digest = image[length - DIGEST_BYTES:];
        if (bytes8(digest) != "@sha256:") return false;
        for (uint256 i = 8; i < DIGEST_BYTES; ++i) {
            if (!_isIn(digest[i], "0", "9") && !_isIn(digest[i], "a", "f")) return false;
        }
        return true;
    }

    function _isIn(bytes1 letter, bytes1 first, bytes1 last) private pure returns (bool) {
        return first <= letter && letter <= last;
    }
}
