// The buttons that start actions. Every role sees them, because the daemon decides. A past time has none.

import "./actions.css";
import type { VNode } from "preact";
import type { ServiceAction } from "../../api/actions.ts";
import { useView } from "../connection/calls.ts";
import { usePastTime } from "../router.tsx";
import { type DialogRequest, openDialog } from "./dialog.tsx";
import { EnvForm } from "./env-form.tsx";
import { ImageForm, LimitsForm, ScaleForm } from "./forms.tsx";

interface ServiceProps {
  readonly service: string;
}

type ButtonProps = DialogRequest & { readonly label?: string; readonly class?: string };

function ActionButton(props: ButtonProps): VNode | null {
  if (usePastTime() !== undefined) return null;
  return (
    <button type="button" class={props.class} aria-haspopup="dialog" onClick={() => openDialog(props)}>
      {props.label ?? props.confirm}
    </button>
  );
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

export function ServiceActions({ service }: ServiceProps): VNode | null {
  const { value } = useView("serviceAbilities", { service }, { isLive: true });
  if (value === undefined) return null;
  const { canScale, hasPrevious, isJob, update } = value;
  const change = (what: string): { title: string; confirm: string; service: string } => ({
    title: `Change the ${what} of ${service}`,
    confirm: "Update",
    service,
  });
  return (
    <>
      {canScale && <ActionButton title={`Scale ${service}`} confirm="Scale" service={service} Form={ScaleForm} />}
      <ActionButton label="Image" {...change("image")} Form={ImageForm} />
      <ActionButton label="Environment" {...change("environment")} Form={EnvForm} />
      <ActionButton label="Limits" {...change("limits")} Form={LimitsForm} />
      <ActionButton {...plain(isJob ? "run" : "restart", service)} />
      {hasPrevious && <ActionButton {...rollback(service, 0)} />}
      {update === "running" && <ActionButton {...plain("pause", service)} />}
      {update === "paused" && <ActionButton {...plain("resume", service)} />}
    </>
  );
}

export function RollbackButton({ revision, service }: ServiceProps & { readonly revision: number }): VNode {
  return <ActionButton class="small" {...rollback(service, revision)} />;
}

export function PromoteButton({ service }: ServiceProps): VNode {
  return <ActionButton class="primary" {...plain("promote", service)} />;
}

export function RunJobButton({ service }: ServiceProps): VNode {
  return <ActionButton class="small" {...plain("run", service)} />;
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
