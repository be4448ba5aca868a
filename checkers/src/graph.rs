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
