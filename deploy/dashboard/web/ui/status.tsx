// Status as an icon, a color and text together.

import type { ComponentChildren, VNode } from "preact";
import type { Status, Tone } from "../../api/common.ts";
import { Icon } from "./icon.tsx";

export function Badge({ label, tone }: Status): VNode {
  return (
    <span class={`badge tone-${tone}`}>
      <Icon name={tone} />
      {label}
    </span>
  );
}

export interface NoticeProps {
  readonly tone: Tone;
  readonly title?: string | undefined;
  /** Shown at the end, such as a button. */
  readonly action?: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function Notice({ action, children, title, tone }: NoticeProps): VNode {
  return (
    <div class={`notice tone-${tone}`} role={tone === "error" ? "alert" : "status"}>
      <Icon name={tone} />
      <div>
        {title !== undefined && <strong>{title}</strong>}
        <div>{children}</div>
      </div>
      {action}
    </div>
  );
}

/** A bar for a share between 0 and 1. The number must also be shown as text. */
export function Meter({
  label,
  share,
  tone = "busy",
}: {
  readonly label: string;
  readonly share: number;
  readonly tone?: Tone;
}): VNode {
  const percent = Math.round(Math.min(1, Math.max(0, share || 0)) * 100);
  return (
    <div class={`meter tone-${tone}`} role="meter" aria-label={label} aria-valuenow={percent}>
      <div style={{ width: `${percent}%` }} />
    </div>
  );
}
