/** The parts of Docker's responses that several clients read. */
export interface DockerNode {
  ID: string;
  Version: { Index: number };
  UpdatedAt: string;
  Spec: { Role: string; Availability: string };
  Description: { Hostname: string; Engine: { EngineVersion: string } };
  Status: { State: string; Message?: string; Addr: string };
  ManagerStatus?: { Leader?: boolean; Reachability: string };
}
