// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Strings} from "@openzeppelin/contracts/utils/Strings.sol";
import {IMembershipViews} from "../../interfaces/IMembershipViews.sol";
import {NodeStanding} from "../../interfaces/MembershipTypes.sol";

/// @notice An image that the cluster runs, summed over the deployments that use it.
struct ImageReport {
    string name;
    uint32 requested;
    uint32 healthy;
}

/// @notice What one member runs.
struct HostReport {
    address wallet;
    /// Its sealed memory capacity; empty if the member does not seal it.
    bytes encryptedMemory;
    /// One position in the report's images for each container.
    uint16[] containers;
}

/// @notice The event of Canteen's contract that announces a change.
enum ChangeKind {
    ContainerAssigned,
    ContainerRemoved,
    DeploymentQueued,
    DeploymentCompleted
}

/// @notice One difference between a report and the previous one.
struct Change {
    ChangeKind kind;
    /// The container's host; zero in a change of a deployment.
    address wallet;
    string image;
    /// The event's `containerId` or `remaining`.
    uint32 number;
}

/// @title A cluster's members and containers, under the names of Canteen's view functions
/// @notice Members come from the membership contract at each call. A member's "host" is its wallet
/// in lower-case hex. A cluster places containers off the chain, so one account reports them.
///
/// SAFETY ASSUMES that the reporter is honest, and reads an honest member: nothing here checks a
/// proof. So do not let money depend on these views or events. The reporter cannot add or hide a
/// member, and cannot change what the cluster runs.
///
/// LIVENESS ASSUMES that the reporter keeps running. Once its report has expired, the views of
/// containers and images revert, so that old figures are not taken for current ones.
///
/// WHO MAY: the reporter may publish and withdraw its report. Anyone may read.
abstract contract CanteenViews {
    uint256 public constant REPORT_SECONDS = 15 minutes;

    IMembershipViews public immutable MEMBERSHIP;
    address public immutable REPORTER;

    /// @notice When the report expires, in seconds since the Unix epoch. 0: there is none.
    uint256 public expiresAt;
    /// @dev Encoded, so that one assignment replaces a whole list.
    bytes private _images;
    bytes private _hosts;

    event ReportPublished(uint256 expiresAt);
    event ReportWithdrawn();
    /// @param containerId counts the containers of this image on this host, from 0
    event ContainerAssigned(string host, string image, uint256 containerId);
    event ContainerRemoved(string host, string image, uint256 containerId);
    /// @param remaining the requested replicas that are not healthy; 0 once none is requested
    event DeploymentQueued(string image, uint256 remaining);
    /// @notice All requested replicas are healthy.
    event DeploymentCompleted(string image);

    error NotReporter(address sender, address reporter);
    error UnknownImagePosition(uint256 position, uint256 count);
    /// @dev A string, because Canteen's programs have no ABI for this contract's errors.
    string private constant NO_REPORT = "no current report: run `dstack-cluster canteen`";

    constructor(IMembershipViews membership, address reporter) {
        MEMBERSHIP = membership;
        REPORTER = reporter;
    }

    /// @notice Replaces the report, and emits an event for each change.
    /// @param changes from `lastReport` to this one. The reporter computes them, to save gas
    function publish(
        ImageReport[] memory newImages,
        HostReport[] memory hosts,
        Change[] memory changes
    ) external {
        require(msg.sender == REPORTER, NotReporter(msg.sender, REPORTER));
        for (uint256 i = 0; i < hosts.length; ++i) {
            for (uint256 j = 0; j < hosts[i].containers.length; ++j) {
                uint256 position = hosts[i].containers[j];
                require(
                    position < newImages.length, UnknownImagePosition(position, newImages.length)
                );
            }
        }

        _images = abi.encode(newImages);
        _hosts = abi.encode(hosts);
        expiresAt = block.timestamp + REPORT_SECONDS;
        emit ReportPublished(expiresAt);
        for (uint256 i = 0; i < changes.length; ++i) {
            _announce(changes[i]);
        }
    }

    /// @notice Ends the report at once. The reporter calls this when it stops.
    function withdraw() external {
        require(msg.sender == REPORTER, NotReporter(msg.sender, REPORTER));

        expiresAt = 0;
        emit ReportWithdrawn();
    }

    /// @notice The report that the events have described so far, even if it has expired.
    function lastReport()
        external
        view
        returns (ImageReport[] memory all, HostReport[] memory hosts)
    {
        if (_images.length > 0) {
            all = abi.decode(_images, (ImageReport[]));
            hosts = abi.decode(_hosts, (HostReport[]));
        }
    }

    /// @notice The size of the roster, including revoked and departing members.
    function getMembersCount() external view returns (uint256) {
        return MEMBERSHIP.totalActiveNodes();
    }

    /// @notice The host at a position of the roster.
    function members(uint256 position) external view returns (string memory) {
        return Strings.toHexString(MEMBERSHIP.cluster().members[position].wallet);
    }

    /// @return image of its first container; empty if it has none
    /// @return active whether it is on the roster and not revoked. It may be down all the same
    function getMemberDetails(string calldata host)
        external
        view
        returns (string memory image, bool active, bytes memory encryptedMemory)
    {
        HostReport memory found = _findHost(keccak256(bytes(host)));
        if (found.containers.length > 0) image = _readImages()[found.containers[0]].name;
        (bool isAddress, address wallet) = Strings.tryParseAddress(host);
        active = isAddress && MEMBERSHIP.nodeOf(wallet).standing == NodeStanding.Active;
        encryptedMemory = found.encryptedMemory;
    }

    function getMemberEncryptedMemory(string calldata host) external view returns (bytes memory) {
        return _findHost(keccak256(bytes(host))).encryptedMemory;
    }

    /// @notice The image of each of its containers.
    function getMemberImages(string calldata host) external view returns (string[] memory names) {
        uint16[] memory containers = _findHost(keccak256(bytes(host))).containers;
        ImageReport[] memory all = _readImages();
        names = new string[](containers.length);
        for (uint256 i = 0; i < containers.length; ++i) {
            names[i] = all[containers[i]].name;
        }
    }

    /// @param hostHash keccak256 of the host's text
    function memberContainerCount(bytes32 hostHash) external view returns (uint256) {
        return _findHost(hostHash).containers.length;
    }

    /// @notice The image of one of its containers.
    function memberContainers(bytes32 hostHash, uint256 position)
        external
        view
        returns (string memory)
    {
        return _readImages()[_findHost(hostHash).containers[position]].name;
    }

    function getImagesCount() external view returns (uint256) {
        return _readImages().length;
    }

    function images(uint256 position) external view returns (string memory) {
        return _readImages()[position].name;
    }

    /// @return replicas how many were requested
    /// @return deployed how many are healthy
    /// @return active whether the cluster has the image
    function getImageDetails(string calldata name)
        external
        view
        returns (uint256 replicas, uint256 deployed, bool active)
    {
        ImageReport memory image = _findImage(keccak256(bytes(name)));
        return (image.requested, image.healthy, bytes(image.name).length > 0);
    }

    /// @notice How many of the requested replicas are not healthy.
    /// @param nameHash keccak256 of the image's name
    function pendingDeployments(bytes32 nameHash) external view returns (uint256) {
        ImageReport memory image = _findImage(nameHash);
        return image.requested > image.healthy ? image.requested - image.healthy : 0;
    }

    /// @notice The host of each container of this image.
    function getImageHosts(string calldata name) external view returns (string[] memory found) {
        (ImageReport[] memory all, HostReport[] memory hosts) = (_readImages(), _readHosts());
        for (uint256 i = 0; i < hosts.length; ++i) {
            for (uint256 j = 0; j < hosts[i].containers.length; ++j) {
                if (!Strings.equal(all[hosts[i].containers[j]].name, name)) continue;
                found = _append(found, Strings.toHexString(hosts[i].wallet));
            }
        }
    }

    function _announce(Change memory change) private {
        if (change.kind == ChangeKind.ContainerAssigned) {
            emit ContainerAssigned(Strings.toHexString(change.wallet), change.image, change.number);
        } else if (change.kind == ChangeKind.ContainerRemoved) {
            emit ContainerRemoved(Strings.toHexString(change.wallet), change.image, change.number);
        } else if (change.kind == ChangeKind.DeploymentQueued) {
            emit DeploymentQueued(change.image, change.number);
        } else {
            emit DeploymentCompleted(change.image);
        }
    }

    /// @dev All fields are empty if the report lacks the host.
    function _findHost(bytes32 hostHash) private view returns (HostReport memory found) {
        HostReport[] memory hosts = _readHosts();
        for (uint256 i = 0; i < hosts.length; ++i) {
            if (keccak256(bytes(Strings.toHexString(hosts[i].wallet))) == hostHash) {
                return hosts[i];
            }
        }
    }

    /// @dev All fields are empty if the report lacks the image.
    function _findImage(bytes32 nameHash) private view returns (ImageReport memory found) {
        ImageReport[] memory all = _readImages();
        for (uint256 i = 0; i < all.length; ++i) {
            if (keccak256(bytes(all[i].name)) == nameHash) return all[i];
        }
    }

    function _readImages() private view returns (ImageReport[] memory) {
        require(block.timestamp < expiresAt, NO_REPORT);
        return abi.decode(_images, (ImageReport[]));
    }

    function _readHosts() private view returns (HostReport[] memory) {
        require(block.timestamp < expiresAt, NO_REPORT);
        return abi.decode(_hosts, (HostReport[]));
    }

    function _append(string[] memory list, string memory item)
        private
        pure
        returns (string[] memory longer)
    {
        longer = new string[](list.length + 1);
        for (uint256 i = 0; i < list.length; ++i) {
            longer[i] = list[i];
        }
        longer[list.length] = item;
    }
}
