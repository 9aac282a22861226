// The actions that store secrets and configs. `data` is Base64, and only ever goes from the page to the server.

export type FileNoun = "secret" | "config";

interface FileContent {
  readonly noun: FileNoun;
  readonly name: string;
  readonly data: string;
}

export interface CreateFileAction extends FileContent {
  readonly kind: "create-file";
  /** Empty outside a stack. */
  readonly stack: string;
}

export interface SetFileAction extends FileContent {
  readonly kind: "set-file";
  /** The version that the user started from. */
  readonly version: number;
}

export interface ConfigContent {
  readonly version: number;
  readonly isTemplate: boolean;
  /** Absent if it is binary. */
  readonly text: string | undefined;
  /** Why an editor would damage it. Empty if it would not. */
  readonly obstacle: string;
}
