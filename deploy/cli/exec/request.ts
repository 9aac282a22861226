// What `tsswarm exec` was asked, for a container or a task alike.

export interface ExecFlags {
  readonly detach?: boolean;
  readonly detachKeys?: string;
  readonly env?: readonly string[];
  readonly envFile?: readonly string[];
  readonly interactive?: boolean;
  readonly privileged?: boolean;
  readonly tty?: boolean;
  readonly user?: string;
  readonly workdir?: string;
}

export interface ExecRequest {
  /** Of the container or the task. */
  readonly id: string;
  readonly argv: readonly string[];
  readonly flags: ExecFlags;
}
