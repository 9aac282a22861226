// The parsed flags of `tsswarm build`.

type Lists = "addHost" | "allow" | "buildArg" | "buildContext" | "cacheFrom" | "cacheTo" | "label" | "noCacheFilter";
type MoreLists = "output" | "platform" | "secret" | "ssh" | "tag" | "ulimit";
type Texts =
  | "cgroupParent"
  | "file"
  | "iidfile"
  | "metadataFile"
  | "network"
  | "progress"
  | "provenance"
  | "sbom"
  | "target";

export type BuildFlags = Readonly<
  Partial<
    Record<Lists | MoreLists, readonly string[]> &
      Record<Texts, string> &
      Record<"cache" | "check" | "pull" | "push" | "quiet", boolean> & { shmSize: number }
  >
>;
