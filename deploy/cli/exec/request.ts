// The arguments of `tsswarm exec`, for containers and tasks.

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
  /** The ID of the container or task. */
  readonly id: string;
  readonly argv: readonly string[];
  readonly flags: ExecFlags;
}
