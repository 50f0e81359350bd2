/** The architectures that Enxame is packaged for, as Debian and gcc name them. */
export const architectures = {
  amd64: { debian: 'amd64', triplet: 'x86_64-linux-gnu' },
  arm64: { debian: 'arm64', triplet: 'aarch64-linux-gnu' },
};

export const ownArchitecture = process.arch === 'arm64' ? architectures.arm64 : architectures.amd64;
