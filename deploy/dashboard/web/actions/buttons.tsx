// The buttons for services and nodes.

import type { VNode } from "preact";
import type { ServiceAction } from "../../api/actions.ts";
import { useView } from "../connection/calls.ts";
import { ActionButton } from "./button.tsx";
import type { DialogRequest } from "./dialog.tsx";
import { Initial } from "./form.tsx";
import { EnvForm } from "./env-form.tsx";
import { type FormProps, ImageForm, LimitsForm, ScaleForm } from "./forms.tsx";

interface ServiceProps {
  readonly service: string;
  readonly stack: string;
}

const PLAIN = {
  restart: ["Restart", "Restart"],
  run: ["Run now", "Run the job"],
  promote: ["Promote", "Promote the canary of"],
  pause: ["Pause update", "Pause the update of"],
  resume: ["Resume update", "Resume the update of"],
} as const;

function plain(kind: keyof typeof PLAIN, service: string): DialogRequest {
  const [confirm, title] = PLAIN[kind];
  return { confirm, title: `${title} ${service}`, action: { kind, service } };
}

function rollback(service: string, revision: number): DialogRequest {
  const action: ServiceAction = { kind: "rollback", service, revision };
  const to = revision === 0 ? "its previous version" : `revision ${revision}`;
  return { confirm: "Roll back", title: `Roll back ${service} to ${to}`, action };
}

export function ServiceActions({ service }: { readonly service: string }): VNode | null {
  const { value } = useView("serviceAbilities", { service }, { isLive: true });
  if (value === undefined) return null;
  const { canScale, hasPrevious, isJob, stack, update } = value;
  const change = (kind: ServiceAction["kind"], what: string, Form: (props: FormProps) => VNode): DialogRequest => ({
    title: `Change the ${what} of ${service}`,
    confirm: "Update",
    kind,
    form: (frame) => (
      <Initial view="serviceForm" params={{ service }} frame={frame}>
        {(initial) => <Form initial={initial} frame={(fields, edit) => frame(fields, edit && { ...edit, service })} />}
      </Initial>
    ),
  });
  return (
    <>
      {canScale && (
        <ActionButton
          stack={stack}
          {...change("scale", "scale", ScaleForm)}
          title={`Scale ${service}`}
          confirm="Scale"
        />
      )}
      <ActionButton stack={stack} label="Image" {...change("image", "image", ImageForm)} />
      <ActionButton stack={stack} label="Environment" {...change("env", "environment", EnvForm)} />
      <ActionButton stack={stack} label="Limits" {...change("limits", "limits", LimitsForm)} />
      <ActionButton stack={stack} {...plain(isJob ? "run" : "restart", service)} />
      {hasPrevious && <ActionButton stack={stack} {...rollback(service, 0)} />}
      {update === "running" && <ActionButton stack={stack} {...plain("pause", service)} />}
      {update === "paused" && <ActionButton stack={stack} {...plain("resume", service)} />}
    </>
  );
}

export function RollbackButton({ revision, service, stack }: ServiceProps & { readonly revision: number }): VNode {
  return <ActionButton stack={stack} class="small" {...rollback(service, revision)} />;
}

export function PromoteButton({ service, stack }: ServiceProps): VNode {
  return <ActionButton stack={stack} class="primary" {...plain("promote", service)} />;
}

export function RunJobButton({ service, stack }: ServiceProps): VNode {
  return <ActionButton stack={stack} class="small" {...plain("run", service)} />;
}

export function NodeActions({ node }: { readonly node: string }): VNode | null {
  const { value } = useView("nodeAbilities", { node }, { isLive: true });
  if (value === undefined) return null;
  const { canActivate, canDrain, name } = value;
  return (
    <>
      {canActivate && (
        <ActionButton title={`Activate ${name}`} confirm="Activate" action={{ kind: "activate", node }} />
      )}
      {canDrain && <ActionButton title={`Drain ${name}`} confirm="Drain" action={{ kind: "drain", node }} />}
    </>
  );
}
