# Draws docs/clients.svg from raft.tsv and bft.tsv, whose columns are the clients, the rate and the median latency.
# tools/measure.sh writes those files, and sets the variable `build`.

# The figures that the paper's section VII-D states in its text: clients, transactions per second, latency in ms.
$solo << END
600 300 1000
1200 260 12000
END
$bft << END
600 380 1600
1200 360 2600
END

set terminal svg size 860,400 font "sans-serif,13" background "white" name "Clients"
set output "clients.svg"
set style line 1 linewidth 2 pointtype 7 pointsize 0.6 linecolor "#0072b2"
set style line 2 linewidth 2 pointtype 5 pointsize 0.6 linecolor "#d55e00"
set style line 3 linewidth 2 pointtype 6 pointsize 0.8 linecolor "#0072b2" dashtype 2
set style line 4 linewidth 2 pointtype 4 pointsize 0.8 linecolor "#d55e00" dashtype 2
set multiplot layout 1,2 title "Lacre ".build." beside the paper's Fabric 1.1" noenhanced
set border 3
set grid linecolor "#dddddd" dashtype solid
set xlabel "clients"
set xrange [0:1250]
set xtics 300 nomirror
set ytics nomirror

set ylabel "measurements per second"
set yrange [0:*]
set key at graph 0.98, 0.6 Left reverse
plot "raft.tsv" using 1:2 with linespoints linestyle 1 title "Lacre, Raft", \
     "bft.tsv" using 1:2 with linespoints linestyle 2 title "Lacre, BFT", \
     $solo using 1:2 with linespoints linestyle 3 title "paper, solo", \
     $bft using 1:2 with linespoints linestyle 4 title "paper, BFT"

set ylabel "latency, ms (Lacre: median)"
set logscale y
set yrange [3:20000]
unset key
plot "raft.tsv" using 1:3 with linespoints linestyle 1, "bft.tsv" using 1:3 with linespoints linestyle 2, \
     $solo using 1:3 with linespoints linestyle 3, $bft using 1:3 with linespoints linestyle 4
unset multiplot
