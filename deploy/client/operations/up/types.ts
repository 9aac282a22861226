// The types that `up` shares with the stack operations. The client package exports them, so they must not need Node's.

export interface FilesStored {
  readonly kind: "files-stored";
  readonly path: string;
  readonly bytes: number;
}

export interface Replacement {
  readonly volume: string;
  /** Relative to the project. */
  readonly paths: readonly string[];
  /** The services that restart. */
  readonly services: readonly string[];
}
