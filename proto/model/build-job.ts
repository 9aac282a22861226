// One build as a person asks for it, by flags or in a compose file. Paths are of the machine that the command runs on.

type Texts = Readonly<Record<string, string>>;

/** The lists are in the notation of the flags of the same name. */
export interface BuildJob {
  /** A folder, a URL, or "-" for the standard input. */
  readonly context: string;
  /** "-": the standard input. With a URL or an archive, a relative path lies in that. */
  readonly file?: string | undefined;
  /** In place of a file. */
  readonly dockerfileText?: string | undefined;
  readonly tags: readonly string[];
  readonly args: Texts;
  readonly labels: Texts;
  /** Folders, URLs and docker-image://NAME by their names. */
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

/** Whether the daemon fetches that context. */
export function isRemoteContext(context: string): boolean {
  return /^(?:[a-z][a-z+-]*:\/\/|[\w.-]+@[\w.-]+:)/i.test(context);
}
