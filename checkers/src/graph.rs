//! Cycles in directed graphs whose nodes are numbered from 0.
//!
//! For example, with the edges 0 → 1, 1 → 2, 2 → 1 and 3 → 3, the cyclic components are `[1, 2]` and `[3]`.

/// Returns the strongly connected components that contain a cycle and are reachable from `roots` (Tarjan, 1972). Both
/// the components and their nodes are sorted.
pub fn cyclic_components<I: Iterator<Item = u32>>(
    nodes: usize,
    roots: impl IntoIterator<Item = u32>,
    successors: impl Fn(u32) -> I,
) -> Vec<Vec<u32>> {
    const UNVISITED: u32 = 0;
    const FINISHED: u32 = u32::MAX;

    // For each node on the stack, the lowest stack height of a node that it is known to reach.
    let mut low_link = vec![UNVISITED; nodes];
    let (mut stack, mut components) = (Vec::new(), Vec::new());

    // The search is iterative, because a path may be as long as a history.
    let mut path = Vec::new();
    for root in roots {
        if low_link[root as usize] == UNVISITED {
            path.push((root, 0, successors(root)));
        }

        while let Some((node, below, edges)) = path.last_mut() {
            let (node, below, index) = (*node, *below, *node as usize);
            if low_link[index] == UNVISITED {
                stack.push(node);
                low_link[index] = stack.len() as u32;
            }
            if let Some(next) = edges.next() {
                match low_link[next as usize] {
                    UNVISITED => path.push((next, stack.len(), successors(next))),
                    low => low_link[index] = low_link[index].min(low),
                }
                continue;
            }

            path.pop();
            if let Some(&(parent, ..)) = path.last() {
                low_link[parent as usize] = low_link[parent as usize].min(low_link[index]);
            }

            // If the node reaches nothing below it on the stack, it forms a component with everything above it.
            if low_link[index] as usize > below {
                let members = &mut stack[below..];
                if members.len() > 1 || successors(node).any(|next| next == node) {
                    members.sort_unstable();
                    components.push(members.to_vec());
                }
                for member in stack.drain(below..) {
                    low_link[member as usize] = FINISHED;
                }
            }
        }
    }

    components.sort_unstable();
    components
}

/// Returns the nodes of some cycle in the order of its edges, given the successors of each node. Takes linear time.
pub(crate) fn find_cycle(successors: &[Vec<usize>]) -> Option<Vec<usize>> {
    let nodes = successors.len();
    let mut in_degree = vec![0_usize; nodes];
    for node in successors.iter().flatten() {
        in_degree[*node] += 1;
    }

    let mut sources: Vec<_> = (0..nodes).filter(|node| in_degree[*node] == 0).collect();
    while let Some(node) = sources.pop() {
        for next in &successors[node] {
            in_degree[*next] -= 1;
            if in_degree[*next] == 0 {
                sources.push(*next);
            }
        }
    }

    // Each remaining node has a remaining predecessor, so walking backwards leads into a cycle.
    let mut node = in_degree.iter().position(|degree| *degree > 0)?;
    let mut predecessor = vec![usize::MAX; nodes];
    for node in (0..nodes).filter(|node| in_degree[*node] > 0) {
        for next in &successors[node] {
            predecessor[*next] = node;
        }
    }

    let (mut path, mut position) = (Vec::new(), vec![None; nodes]);
    while position[node].is_none() {
        position[node] = Some(path.len());
        path.push(node);
        node = predecessor[node];
    }
    Some(path.drain(position[node]?..).rev().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_graphs_of_four_nodes_agree_with_their_transitive_closure() {
        for edges in 0..=u16::MAX {
            let has_edge = |from: usize, to: usize| edges >> (4 * from + to) & 1 == 1;
            let mut reaches = [0, 1, 2, 3].map(|from| [0, 1, 2, 3].map(|to| has_edge(from, to)));
            let graph = reaches.map(|row| (0..4).filter(|to| row[*to]).collect::<Vec<_>>());
            for (via, from, to) in (0..64).map(|step| (step / 16, step / 4 % 4, step % 4)) {
                reaches[from][to] |= reaches[from][via] && reaches[via][to];
            }

            let component = |node: usize| -> Vec<u32> {
                let members = (0..4).filter(|other| reaches[node][*other] && reaches[*other][node]);
                members.map(|member| member as u32).collect()
            };
            let mut expected: Vec<_> = (0..4).map(component).collect();
            expected.retain(|members| !members.is_empty());
            expected.sort();
            expected.dedup();
            let successors = |node: u32| graph[node as usize].iter().map(|next| *next as u32);
            assert_eq!(cyclic_components(4, 0..4, successors), expected);

            let cycle = find_cycle(&graph).unwrap_or_default();
            assert_eq!(cycle.is_empty(), expected.is_empty());
            let mut steps = cycle.iter().zip(cycle.iter().cycle().skip(1));
            assert!(steps.all(|(from, to)| has_edge(*from, *to)), "{graph:?}");
        }
    }
}
