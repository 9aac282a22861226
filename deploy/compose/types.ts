// The model: a Compose file in its long forms, after interpolation. Merging, printing and the stack conversion work on
// it. Keys are spelled as in the file. Durations are strings in Go's format, and sizes are byte counts as strings. Keys
// that are only printed, or only read through the field table, need not be listed.

import type { Named, Placed } from "./place.ts";

/** A mapping defined by the format, in which every key is optional. */
export type Said<T> = { readonly [K in keyof T]?: T[K] | undefined } & Placed;

type Texts = readonly string[];

export type Model = Said<{
  version: string;
  include: readonly Include[];
  services: Named<Service>;
  networks: Named<Network>;
  volumes: Named<Volume>;
  secrets: Named<FileObject>;
  configs: Named<FileObject>;
}>;

export type Include = Said<{ path: Texts; env_file: Texts; project_directory: string }>;

export type Service = Said<
  Record<"image" | "restart" | "stop_grace_period", string> &
    Record<
      "network_mode" | "platform" | "runtime" | "cpus" | "mem_limit" | "mem_reservation" | "memswap_limit",
      string
    > &
    Record<"cap_add" | "cap_drop" | "extra_hosts", Texts> &
    Record<"profiles" | "security_opt" | "tmpfs" | "volumes_from", Texts> &
    Record<"pids_limit" | "scale", number> & {
      "x-pre-deploy": boolean;
      "x-tsswarm": Extension;
      build: Build;
      provider: unknown;
      command: Texts | null;
      entrypoint: Texts | null;
      /** A list in the stack dialect, a mapping in the Compose dialect. */
      depends_on: Texts | Named<Dependency>;
      deploy: Deploy;
      /** Null is a name without a value. */
      environment: Named<string | null>;
      env_file: readonly EnvFile[];
      label_file: readonly EnvFile[];
      extends: Said<{ service: string; file: string }>;
      healthcheck: Health;
      labels: Named<string>;
      logging: Said<{ driver: string; options: Named<string> }>;
      networks: Named<Attachment | null>;
      ports: readonly Port[];
      secrets: readonly FileUse[];
      configs: readonly FileUse[];
      ulimits: Named<Ulimit>;
      volumes: readonly ServiceMount[];
    }
>;

/** The values of x-tsswarm, as written. */
export type Extension = Named<
  ExtensionScalar | readonly ExtensionScalar[] | Named<readonly ExtensionScalar[]> | undefined
>;
export type ExtensionScalar = string | number;

export type Attachment = Said<{ aliases: Texts; ipv4_address: string }>;
export type Dependency = Said<{
  condition: "service_started" | "service_healthy" | "service_completed_successfully";
  required: boolean;
}>;
export type EnvFile = Said<{ path: string; required: boolean; format: "raw" }> & { readonly absolute: string };
export type FileUse = Said<{ source: string; target: string; uid: string; gid: string; mode: number }>;
export type Build = Said<
  Record<"context" | "dockerfile" | "dockerfile_inline" | "network" | "target" | "shm_size", string> &
    Record<"cache_from" | "cache_to" | "entitlements" | "extra_hosts" | "platforms" | "ssh" | "tags", Texts> &
    Record<"no_cache" | "pull" | "privileged", boolean> &
    Record<"labels" | "additional_contexts", Named<string>> & {
      args: Named<string | null>;
      secrets: readonly FileUse[];
      ulimits: Named<Ulimit>;
    }
>;

export type Ulimit = number | Said<{ soft: number; hard: number }>;

type Health = Said<
  Record<"timeout" | "interval" | "start_period" | "start_interval", string> & {
    test: Texts;
    retries: number;
    disable: boolean;
  }
>;

export type Port = Said<{
  name: string;
  mode: string;
  host_ip: string;
  target: number;
  /** A string is a range, meaning any one port in it. */
  published: number | string;
  protocol: string;
}>;

export type ServiceMount = Said<{
  type: string;
  source: string;
  target: string;
  read_only: boolean;
  bind: Said<{ propagation: string; create_host_path: boolean; recursive: string }>;
  volume: Said<{ nocopy: boolean; subpath: string; labels: Named<string> }>;
  tmpfs: Said<{ size: number; mode: number }>;
}>;

export type Deploy = Said<{
  mode: string;
  replicas: number;
  labels: Named<string>;
  resources: Said<{ limits: Amounts; reservations: Amounts }>;
  restart_policy: Said<{ condition: string; delay: string; max_attempts: number; window: string }>;
  placement: Said<{
    constraints: Texts;
    preferences: readonly Said<{ spread: string }>[];
    max_replicas_per_node: number;
  }>;
}>;

type Amounts = Said<{
  cpus: string;
  memory: string;
  pids: number;
  generic_resources: readonly Said<{ discrete_resource_spec: Said<{ kind: string; value: number }> }>[];
}>;

/** The keys that networks, volumes, secrets and configs share. */
export type Resource = Said<{
  name: string;
  external: boolean;
  labels: Named<string>;
  driver: string;
  driver_opts: Named<string>;
}>;

export type Volume = Resource;
export type FileObject = Resource & Said<Record<"file" | "environment" | "content" | "template_driver", string>>;
export type Network = Resource &
  Said<Record<"internal" | "attachable" | "enable_ipv4" | "enable_ipv6", boolean> & { ipam: Ipam }>;

type Ipam = Said<{ driver: string; config: readonly Said<{ subnet: string; gateway: string; ip_range: string }>[] }>;
