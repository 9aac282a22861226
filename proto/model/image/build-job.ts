// A build as requested by flags or a Compose file. Paths refer to the host that runs the CLI.

type Texts = Readonly<Record<string, string>>;

/** As in BuildKit, builds share cache mounts only if this argument has the same value. */
export const CACHE_NAMESPACE_ARG = "BUILDKIT_CACHE_MOUNT_NS";

/** An attribute of the image exporter: the image is built for a deploy, and removed once no release needs it. */
export const FOR_DEPLOY = "tsswarm.for-deploy";

/** The exporter of a build for a plan, and the key of its result: a ResolveImageResponse as JSON. */
export const PREVIEW = "tsswarm.preview";
/** Stands for the node of a previewed image, which is stored nowhere. */
export const PREVIEW_NODE = "(preview)";

/** List items use the syntax of the flag with the same name. */
export interface BuildJob {
  /** A directory, a URL, or "-" for stdin. */
  readonly context: string;
  /** "-" means stdin. If the context is a URL or an archive, a relative path is inside it. */
  readonly file?: string | undefined;
  /** An inline Dockerfile, used instead of `file`. */
  readonly dockerfileText?: string | undefined;
  readonly tags: readonly string[];
  readonly args: Texts;
  readonly labels: Texts;
  /** Named contexts: directories, URLs or docker-image://NAME. */
  readonly contexts: Texts;
  readonly secrets: ReadonlyMap<string, Uint8Array>;
  readonly noCache: boolean | readonly string[];
  readonly pull?: boolean | undefined;
  readonly target?: string | undefined;
  readonly network?: string | undefined;
  readonly cgroupParent?: string | undefined;
  /** In bytes. */
  readonly shmSize?: number | undefined;
  readonly platform?: readonly string[] | undefined;
  readonly ssh?: readonly string[] | undefined;
  readonly cacheFrom?: readonly string[] | undefined;
  readonly cacheTo?: readonly string[] | undefined;
  readonly addHost?: readonly string[] | undefined;
  readonly ulimit?: readonly string[] | undefined;
  readonly allow?: readonly string[] | undefined;
}

/** Whether the daemon fetches the context itself. */
export function isRemoteContext(context: string): boolean {
  return /^(?:[a-z][a-z+-]*:\/\/|[\w.-]+@[\w.-]+:)/i.test(context);
}

/** Flattens the values of a repeated or comma-separated flag. */
export function splitCommas(given: readonly string[] = []): readonly string[] {
  return given.flatMap((text) => text.split(",")).filter((text) => text !== "");
}
