// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @notice A named deployment.
struct Deployment {
    /// Named by digest. Empty: there is no such deployment.
    string image;
    uint16 replicas;
    /// Other settings, as JSON.
    string spec;
}

/// @title The containers that the contract's owner wants a cluster to run
interface IDeploymentBook {
    /// @notice The deployment with this name was created or replaced.
    event ImageDeployment(string name, string image, uint16 replicas, string spec);
    /// @notice The number of replicas changed.
    event ReplicasChanged(string name, uint16 replicas);
    /// @notice The deployment was removed.
    event ImageRemoved(string name);

    /// @notice The cluster does not accept this name.
    error WrongName(string name, string expected);
    /// @notice The image is not named by digest, so its registry could change it.
    error ImageNotByDigest(string image, string expected);
    /// @notice The spec is too long.
    error SpecTooLong(uint256 length, uint256 most);
    /// @notice Nothing is deployed under this name.
    error UnknownDeployment(string name);

    /// @notice Creates or replaces a deployment. Only the owner may call this and the other
    /// functions that write.
    /// @param name at most 40 lower-case letters, digits and hyphens: a letter first, no hyphen
    /// last
    /// @param image such as `ghcr.io/dao/shop@sha256:` and 64 lower-case hex digits, at most 512
    /// bytes
    /// @param spec other fields of `POST /api/v1/deployments`, as JSON of at most 4,096 bytes, or
    /// empty. It is public on the chain
    function deploy(
        string calldata name,
        string calldata image,
        uint16 replicas,
        string calldata spec
    ) external;

    /// @notice Sets the number of replicas.
    function setReplicas(string calldata name, uint16 replicas) external;

    /// @notice Removes a deployment.
    function remove(string calldata name) external;

    /// @notice The deployment with this name; all fields are empty if there is none.
    function deploymentOf(string calldata name) external view returns (Deployment memory);
}
