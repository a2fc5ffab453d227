// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {Strings} from "@openzeppelin/contracts/utils/Strings.sol";
import {SafeCast} from "@openzeppelin/contracts/utils/math/SafeCast.sol";
import {IDeploymentBook} from "../deployments/IDeploymentBook.sol";
import {IMembershipViews} from "../../interfaces/IMembershipViews.sol";
import {CanteenViews} from "./CanteenViews.sol";

/// @title Canteen's contract, in front of a cluster's roster and deployment book
/// @notice Reading needs no set-up beyond a reporter; see `CanteenViews`. Writing is off until the
/// book's owner lends the book to this contract, with `transferOwnership` and then `acceptBook`.
/// That account stays the only one that chooses what runs, and it can take the book back.
///
/// SAFETY ASSUMES what `DeploymentBook` and `CanteenViews` assume. The reporter and the account that
/// created this contract have no rights over the book.
///
/// LIVENESS ASSUMES that the cluster follows the book.
///
/// WHO MAY: the book's owner may lend it, and is then the `owner` here. The owner may add and remove
/// images and ports, and take the book back. Nobody may add members: only attested nodes join.
contract CanteenFront is CanteenViews {
    /// @notice A cluster accepts no more ports for one deployment.
    uint256 public constant PORTS_MAX = 16;

    /// @notice Zero if the cluster followed no book when this contract was created.
    address public immutable BOOK;

    /// @notice The account that has lent the book; zero before that.
    address public owner;
    mapping(string image => uint256[2][]) private _ports;

    event BookAccepted(address indexed owner);

    error NotOwner(address sender, address owner);
    error PortOutOfRange(uint256 port, uint256 least, uint256 most);
    error TooManyPorts(uint256 most);

    modifier onlyOwner() {
        _requireOwner();
        _;
    }

    constructor(IMembershipViews membership, address book, address reporter)
        CanteenViews(membership, reporter)
    {
        BOOK = book;
    }

    /// @notice Completes the transfer of the book, which its owner has begun.
    function acceptBook() external {
        address bookOwner = Ownable2Step(BOOK).owner();
        require(msg.sender == bookOwner, NotOwner(msg.sender, bookOwner));

        owner = bookOwner;
        emit BookAccepted(bookOwner);
        Ownable2Step(BOOK).acceptOwnership();
    }

    /// @notice Offers the book to the owner, who then calls `acceptOwnership` on the book.
    function returnBook() external onlyOwner {
        Ownable2Step(BOOK).transferOwnership(owner);
    }

    /// @notice Runs an image, or changes its number of replicas.
    /// @param name by digest, as the book requires
    function addImage(string calldata name, uint256 replicas) external onlyOwner {
        _deploy(name, SafeCast.toUint16(replicas));
    }

    /// @notice Stops an image that `addImage` has added, and forgets its ports.
    function removeImage(string calldata name) external onlyOwner {
        delete _ports[name];
        IDeploymentBook(BOOK).remove(deploymentName(name));
    }

    /// @notice Publishes a port of an image's containers. If they run already, they are replaced.
    /// @param from the container's port
    /// @param to the port on its member
    function addPortForImage(string calldata name, uint256 from, uint256 to) external onlyOwner {
        _requirePort(from);
        _requirePort(to);
        require(_ports[name].length < PORTS_MAX, TooManyPorts(PORTS_MAX));

        _ports[name].push([from, to]);
        uint16 replicas = IDeploymentBook(BOOK).deploymentOf(deploymentName(name)).replicas;
        if (replicas > 0) _deploy(name, replicas);
    }

    /// @notice The ports that `addPortForImage` has added.
    function getPortsForImage(string calldata name) external view returns (uint256[2][] memory) {
        return _ports[name];
    }

    /// @notice The name of an image's deployment, because Canteen has no names besides images.
    function deploymentName(string calldata image) public pure returns (string memory) {
        uint256 id = uint64(bytes8(keccak256(bytes(image))));
        return string.concat("canteen-", Strings.toHexString(id, 8));
    }

    function _deploy(string calldata image, uint16 replicas) private {
        uint256[2][] storage ports = _ports[image];
        string memory list = "";
        for (uint256 i = 0; i < ports.length; ++i) {
            list = string.concat(list, i == 0 ? "" : ",", _formatPort(ports[i]));
        }
        string memory spec = string.concat('{"ports":[', list, "]}");
        IDeploymentBook(BOOK).deploy(deploymentName(image), image, replicas, spec);
    }

    function _formatPort(uint256[2] memory pair) private pure returns (string memory) {
        return string.concat(
            '{"port":', Strings.toString(pair[0]), ',"published":', Strings.toString(pair[1]), "}"
        );
    }

    function _requirePort(uint256 port) private pure {
        require(port > 0 && port <= type(uint16).max, PortOutOfRange(port, 1, type(uint16).max));
    }

    function _requireOwner() private view {
        require(msg.sender == owner, NotOwner(msg.sender, owner));
    }
}
