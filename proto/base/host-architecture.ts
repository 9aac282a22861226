// The CPU architecture of this host.

const NODE_TO_OCI: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386" };

/** The name that images, seccomp profiles and Go use: "amd64", "arm64". */
export const HOST_ARCHITECTURE: string = NODE_TO_OCI[process.arch] ?? process.arch;
