/** The architectures that Enxame is packaged for, as Debian, gcc and npm name them. */
export const architectures = {
  amd64: { debian: 'amd64', triplet: 'x86_64-linux-gnu', npm: 'x64' },
  arm64: { debian: 'arm64', triplet: 'aarch64-linux-gnu', npm: 'arm64' },
};

export const ownArchitecture = process.arch === 'arm64' ? architectures.arm64 : architectures.amd64;
