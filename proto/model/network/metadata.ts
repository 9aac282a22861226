// The addresses at which clouds serve a host's credentials, and the names of the exception that lets a container reach
// them.

/**
 * Besides link-local IPv4, those of Alibaba, Azure's host agent, AWS, Google Cloud, Oracle Cloud, Scaleway and Akamai.
 * A host never routes fe80::/10.
 */
export const METADATA_SUBNETS: readonly string[] = [
  "169.254.0.0/16",
  "100.100.100.200/32",
  "168.63.129.16/32",
  "fd00:ec2::/32",
  "fd20:ce::254/128",
  "fd00:c1::a9fe:a9fe/128",
  "fd00:42::42/128",
  "fd00:a9fe:a9fe::1/128",
];

/** The container label through which Docker's API sets `ContainerSpec.allowMetadata`. */
export const METADATA_LABEL = "tsswarm.allow-metadata";
export const METADATA_ENTITLEMENT = "network.metadata";

/** "inherited" is the access of what predates the block. Nodes that blocked it before do not honor that. */
export type MetadataAccess = "allowed" | "blocked" | "inherited";

/** `isBlocked` applies without an explicit setting. */
export function metadataAccessOf(allowMetadata: boolean | undefined, isBlocked: boolean): MetadataAccess {
  if (allowMetadata === undefined) return isBlocked ? "blocked" : "inherited";
  return allowMetadata ? "allowed" : "blocked";
}

/** Pass only the labels of a request, so that an image cannot allow itself. */
export function allowMetadataIn(labels: Readonly<Record<string, string>>): boolean | undefined {
  const value = labels[METADATA_LABEL];
  return value === undefined ? undefined : value === "true";
}
