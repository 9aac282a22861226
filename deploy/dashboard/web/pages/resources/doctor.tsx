// Runs the network doctor on request, and shows its findings and the matrix of paths.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { Tone } from "../../../api/common.ts";
import type { DoctorReport, MatrixRow, PathKind } from "../../../api/resources.ts";
import { usePastTime } from "../../router.tsx";
import { useDenial } from "../../permissions.ts";
import { DeniedButton } from "../../ui/denied-button.tsx";
import { Card } from "../../ui/layout.tsx";
import { ErrorNotice } from "../../ui/states.tsx";
import { Notice } from "../../ui/status.tsx";
import { useRequest } from "./request.ts";

/** With more nodes, a cell has room only for its symbol. */
const ROOMY_NODES_MAX = 10;

const KINDS: Readonly<Record<PathKind, readonly [tone: Tone, symbol: string, label: string]>> = {
  self: ["neutral", "", "Same node"],
  ok: ["ok", "✓", "OK"],
  lost: ["error", "✕", "Unreachable"],
  "no-vxlan": ["error", "V", "VXLAN lost"],
  "no-udp": ["warning", "U", "Other UDP lost"],
  "no-reply": ["warning", "→", "Arrives, no reply"],
  "small-mtu": ["error", "M", "MTU too small"],
  problem: ["error", "!", "See the findings"],
  unprobed: ["neutral", "–", "Not probed"],
  unreported: ["neutral", "?", "No result"],
};

export function Doctor(): VNode {
  const { error, isRunning, run, value } = useRequest("networkDoctor");
  const isPast = usePastTime() !== undefined;
  // The same element is not compared again, which matters for ten thousand cells.
  const report = useMemo(() => value !== undefined && <Report {...value} />, [value]);
  const denial = useDenial("networkDoctor");
  if (isPast)
    return (
      <Card title="Network doctor">
        <p class="muted">The doctor probes the cluster as it is now. Go back to live to run it.</p>
      </Card>
    );
  const button = (
    <button type="button" aria-disabled={isRunning} onClick={() => isRunning || run({})}>
      {isRunning ? "Probing…" : value === undefined ? "Run the doctor" : "Run again"}
    </button>
  );
  return (
    <Card
      title="Network doctor"
      actions={denial === undefined ? button : <DeniedButton reason={denial}>Run the doctor</DeniedButton>}
    >
      <div class="rows">
        {error !== undefined && <ErrorNotice error={error} />}
        {value === undefined && (
          <p class="muted" role="status">
            {isRunning
              ? "The nodes are probing each other. If some do not answer, this can take up to 3 minutes."
              : "Sends probes between all nodes, in both directions, to find blocked ports, small MTUs and wrong clocks. "}
            {!isRunning && <code>tsswarm network doctor</code>}
          </p>
        )}
        {report}
      </div>
    </Card>
  );
}

function Report({ findings, notes, rows, verdict }: DoctorReport): VNode {
  const isCompact = rows.length > ROOMY_NODES_MAX;
  const kinds = new Set(rows.flatMap(({ cells }) => cells.map(({ kind }) => kind)));
  kinds.delete("self");
  return (
    <>
      <Notice tone={findings.some(({ isProblem }) => isProblem) ? "error" : "ok"} title={verdict} />
      {findings.length > 0 && (
        <ol class="doctor-findings" aria-label="Findings">
          {findings.map(({ isProblem, text }) => (
            <li key={text}>
              <strong>{isProblem ? "Problem" : "Note"}:</strong> {text}
            </li>
          ))}
        </ol>
      )}
      {rows.length > 1 && <Matrix rows={rows} isCompact={isCompact} />}
      {isCompact && (
        <div class="resource-list">
          {[...kinds].map((kind) => (
            <span key={kind} class={`badge tone-${KINDS[kind][0]}`}>
              {KINDS[kind][1]} {KINDS[kind][2]}
            </span>
          ))}
        </div>
      )}
      <p class="muted">{notes.join(" ")}</p>
    </>
  );
}

function Matrix({ isCompact, rows }: { readonly rows: readonly MatrixRow[]; readonly isCompact: boolean }): VNode {
  return (
    <div class="doctor-matrix" data-compact={isCompact} role="group" aria-label="Matrix of paths" tabIndex={0}>
      <table aria-label="Paths from the node of each row to the node of each column">
        <thead>
          <tr>
            <th scope="col">From ↓ To →</th>
            {rows.map(({ id, name }) => (
              <th key={id} scope="col">
                <span>{name}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ absence, address, cells, id, name }) => (
            <tr key={id}>
              <th scope="row" title={absence}>
                {name} <small>{absence === "" ? address : "no answer"}</small>
              </th>
              {cells.map(({ detail, kind }, index) => {
                const [tone, symbol, label] = KINDS[kind];
                const text = `${name} to ${rows[index]?.name ?? ""}: ${label} ${detail}`.trim();
                return (
                  <td key={index} class={kind === "self" ? undefined : `tone-${tone}`} title={text} aria-label={text}>
                    {symbol}
                    {!isCompact && kind !== "self" && (
                      <>
                        {" "}
                        {label} <small>{detail}</small>
                      </>
                    )}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
