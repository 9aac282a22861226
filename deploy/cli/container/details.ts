// What the verbs read of a container's description.

import type { Context } from "../context.ts";
import { containerPath } from "../engine/query.ts";

export interface Details {
  readonly Id: string;
  readonly Name: string;
  readonly State: { readonly Running: boolean; readonly Paused: boolean; readonly Restarting: boolean };
  readonly Config: { readonly Tty: boolean; readonly OpenStdin: boolean };
  readonly HostConfig: { readonly AutoRemove: boolean };
  readonly NetworkSettings: {
    readonly Ports: Readonly<
      Record<string, readonly { readonly HostIp: string; readonly HostPort: string }[] | null>
    > | null;
  };
}

export async function detailsOf(context: Context, ref: string): Promise<Details> {
  return (await context.engine()).call<Details>(`GET ${containerPath(ref)}/json`);
}
