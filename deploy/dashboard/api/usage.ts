// The views of resource usage.

export type UsageViews = Readonly<Record<never, never>>;
